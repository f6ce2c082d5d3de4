# The control port serves this document as /openapi.json, with the release as its version.
openapi: 3.1.0
info:
  title: The controls of an ephemeral Ordain server
  version: ''
  description: >-
    Lets a test inject faults into the API of `ordain dev --ephemeral`, and read what its client has sent.
    A request from a web page gets 403. With `--control`, a request without the server's token in `X-Auth-Token` gets 401.
    A request to the API with the header `X-Ordain-Test-Set-Up` meets no fault, and is not listed.
paths:
  /faults:
    post:
      operationId: addFault
      summary: Fails, delays or drops the response of matching requests. The oldest fault that matches applies
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: '#/components/schemas/Fault' }
      responses:
        '204': { description: The fault is in force }
        '400': { $ref: '#/components/responses/Refusal' }
        '409': { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: clearFaults
      summary: Removes all faults. One that has never fired stays among the unused ones
      responses:
        '204': { description: There are no faults }
  /faults/unused:
    get:
      operationId: listUnusedFaults
      summary: Lists the faults that have never fired, or less often than their times
      responses:
        '200':
          description: The faults, oldest first
          content:
            application/json:
              schema: { $ref: '#/components/schemas/UnusedFaults' }
  /requests:
    get:
      operationId: listRequests
      summary: Lists the requests to the API. It fails once 100 000 or 64 MiB have arrived
      responses:
        '200':
          description: The requests, in their order of arrival
          content:
            application/json:
              schema: { $ref: '#/components/schemas/Requests' }
        '409': { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: clearRequests
      summary: Empties the list of requests
      responses:
        '204': { description: The list is empty }
  /publishing:
    put:
      operationId: setPublishing
      summary: Holds the publishing of changes, makes it fail, or releases it
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: '#/components/schemas/Publishing' }
      responses:
        '204':
          description: >-
            The mode applies to all changes that are not ACTIVE yet. With normal, they are served, unless that takes
            over three seconds.
        '400': { $ref: '#/components/responses/Refusal' }
        '500': { $ref: '#/components/responses/Refusal' }
  /publishing/wait:
    post:
      operationId: waitUntilServed
      summary: Waits until the name servers serve all changes. It fails after a minute, or if publishing is not normal
      responses:
        '204': { description: No zone has a change that is not served }
        '409': { $ref: '#/components/responses/Refusal' }
  /sessions:
    delete:
      operationId: endSessions
      summary: Ends the sessions that clients have got at auth_url, as their expiry after an hour does. It fails if no client has ever signed in
      responses:
        '204': { description: 'Their tokens get 401, and a new sign-in with the same credential works' }
        '409': { $ref: '#/components/responses/Refusal' }
  /nameservers/{number}:
    parameters:
      - $ref: '#/components/parameters/Number'
    patch:
      operationId: changeNameserver
      summary: Makes a fake name server lag, fail or work again
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: '#/components/schemas/Nameserver' }
      responses:
        '204': { description: The change is in force }
        '400': { $ref: '#/components/responses/Refusal' }
        '404': { $ref: '#/components/responses/Refusal' }
  /nameservers/{number}/queries:
    parameters:
      - $ref: '#/components/parameters/Number'
    get:
      operationId: listQueries
      summary: Lists the last 100 000 queries to a fake name server, without Ordain's own
      responses:
        '200':
          description: The queries, in their order of arrival
          content:
            application/json:
              schema: { $ref: '#/components/schemas/Queries' }
        '404': { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: clearQueries
      summary: Empties the list of a fake name server's queries
      responses:
        '204': { description: The list is empty }
        '404': { $ref: '#/components/responses/Refusal' }
  /seed:
    post:
      operationId: saveSeed
      summary: Keeps the present data, such as zones, tokens and quotas, and the skipped time, for every later reset
      responses:
        '204': { description: The state is saved }
        '500': { $ref: '#/components/responses/Refusal' }
  /time/skip:
    post:
      operationId: skipTime
      summary: Advances the server's clock, and runs each periodic task
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: '#/components/schemas/Skip' }
      responses:
        '200':
          description: >-
            The tasks have run. Earlier changes and theirs are served, unless publishing is held or takes over three
            seconds. Secondary zones are refreshed a little later.
          content:
            application/json:
              schema:
                type: object
                required: [time_ms]
                properties:
                  time_ms:
                    type: integer
                    description: The server's clock, in milliseconds since 1970. A skip of 0 seconds reads it.
        '400': { $ref: '#/components/responses/Refusal' }
        '500': { $ref: '#/components/responses/Refusal' }
  /reset:
    post:
      operationId: reset
      summary: >-
        Returns to the data and the clock of the seed, or else of the start, without faults, requests or queries, and
        with normal publishing and name servers. It closes all connections to the API and to DNS. Ports, the token
        and sessions stay
      responses:
        '204': { description: The server is ready again }
        '500': { $ref: '#/components/responses/Refusal' }
  /openapi.json:
    get:
      operationId: getOpenApi
      summary: Returns this document
      responses:
        '200':
          description: The document
          content:
            application/json:
              schema: { type: object, additionalProperties: true }
components:
  parameters:
    Number:
      name: number
      in: path
      required: true
      description: One of the servers of `--nameservers`.
      schema: { type: integer, minimum: 1 }
  responses:
    Refusal:
      description: The message names the cause
      content:
        application/json:
          schema:
            type: object
            required: [code, message]
            properties:
              code: { type: integer }
              message: { type: string }
  schemas:
    Fault:
      description: It has status or lose_response, or delay_ms alone or with one of them.
      type: object
      required: [path]
      properties:
        method:
          type: string
          description: By default, every method matches.
        path:
          type: string
          description: A path of the API without a query. `*` stands for one segment, and a final `**` for the rest.
        project:
          type: string
          description: Matches only callers of this project, whichever project they act for.
        query:
          type: object
          additionalProperties: { type: string }
          description: Matches only a query that has all these parameters, with these decoded values.
        body_contains:
          type: string
          description: Matches only a body that has this text in its first 64 KiB.
        times:
          type: integer
          minimum: 1
          description: How many requests get the fault. By default, all do.
        skip:
          type: integer
          minimum: 0
          description: How many matching requests pass first. Those that an older fault takes do not count.
        status:
          type: integer
          minimum: 200
          maximum: 599
          description: >-
            Answers with this status. As with a real error, python-designateclient gets 503 or 400 in place of a 4xx
            that it would take for success, such as 429, unless there is a body.
        carry_out:
          type: boolean
          description: With status, carries the request out nevertheless. By default, it is not.
        headers:
          type: object
          additionalProperties: { type: string }
          description: With status, the headers of the response. Your own body gets no other Content-Type.
        body:
          type: string
          description: With status, the body of the response. The default is a JSON error of the type injected_fault.
        delay_ms:
          type: integer
          minimum: 0
          maximum: 3600000
          description: Holds back the response, or the closing of the connection. The request itself is not delayed.
        lose_response:
          type: boolean
          description: Carries the request out, and closes the connection without a response.
    UnusedFaults:
      type: object
      required: [faults]
      properties:
        faults:
          type: array
          items:
            type: object
            required: [method, path, times, fired, message]
            properties:
              method: { type: [string, 'null'] }
              path: { type: string }
              times: { type: [integer, 'null'] }
              fired: { type: integer }
              message: { type: string }
    Nameserver:
      type: object
      properties:
        lag_ms:
          type: integer
          minimum: 0
          maximum: 3600000
          description: Each later change is served this late, except the deletion of a zone.
        behaviour:
          type: string
          enum: [normal, silent, refusing, failing]
          description: The last two answer REFUSED and SERVFAIL. Only a normal server takes changes.
    Queries:
      type: object
      required: [queries]
      properties:
        queries:
          type: array
          items:
            type: object
            required: [time_ms, name, type]
            properties:
              time_ms: { type: integer }
              name: { type: string, description: 'Absolute, and in lower case.' }
              type: { type: string }
    Requests:
      type: object
      required: [requests]
      properties:
        requests:
          type: array
          items: { $ref: '#/components/schemas/Request' }
    Request:
      type: object
      required: [time_ms, method, path, query, headers, body, project, user, status]
      properties:
        time_ms:
          type: integer
          description: The arrival, in milliseconds since 1970 by the system's clock.
        method: { type: string }
        path: { type: string }
        query: { type: string }
        headers:
          type: object
          additionalProperties: { type: string }
          description: The names are in lower case.
        body:
          type: string
          description: The first 64 KiB. Empty if the API refused the request without reading it.
        project:
          type: [string, 'null']
          description: Null if the request was not authenticated, as when a fault has answered it.
        user:
          type: [string, 'null']
        status:
          type: [integer, 'null']
          description: Null if the response was lost, or has not been sent yet.
    Publishing:
      type: object
      required: [mode]
      properties:
        mode:
          type: string
          enum: [normal, held, failing]
          description: >-
            With held, changes stay PENDING, and DNS does not serve them. With failing, they reach ERROR, as if a
            further name server had refused them.
    Skip:
      type: object
      required: [seconds]
      properties:
        seconds: { type: number, minimum: 0, maximum: 315360000 }
