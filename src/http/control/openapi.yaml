# The control port serves this document as /openapi.json, with the release as its version.
openapi: 3.1.0
info:
  title: The controls of an ephemeral Ordain server
  version: ''
  description: >-
    Lets a test inject faults into the API of `ordain dev --ephemeral`, and read what its client has sent.
    A request from a web page gets 403.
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
      summary: Removes all faults
      responses:
        '204': { description: There are no faults }
  /faults/unused:
    get:
      operationId: listUnusedFaults
      summary: Lists the faults that no request has met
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
        '204': { description: The mode applies to all changes that are not ACTIVE yet }
        '400': { $ref: '#/components/responses/Refusal' }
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
        Returns to the data and the clock of the start, without faults or requests, and with normal publishing.
        It closes all connections to the API and to DNS. Ports and the token stay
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
      description: It has exactly one of status, delay_ms and lose_response.
      type: object
      required: [method, path]
      properties:
        method: { type: string }
        path:
          type: string
          description: A path of the API without a query. `*` stands for one segment, and a final `**` for the rest.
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
          description: Answers with this status. The request is not carried out.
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
          description: Carries the request out, and holds its response back.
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
            required: [method, path]
            properties:
              method: { type: string }
              path: { type: string }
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
