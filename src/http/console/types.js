// The shapes of the API's responses, as far as the console reads them. Only the type checker loads this file.

/**
 * @typedef {object} Session
 * @property {string | null} user_id
 * @property {string | null} project_id
 * @property {string[]} roles
 * @property {boolean} is_admin
 * @property {TokenRule[] | null} rules
 * @property {Record<string, boolean>} permissions By policy rule. Below a zone's page, they are those for that zone.
 * @property {string | null} update_host
 * @property {number | null} update_port
 */

/**
 * What the router gives a page.
 * @typedef {object} Page
 * @property {Session} session
 * @property {URLSearchParams} query
 * @property {AbortSignal} signal Aborted when the user leaves the page.
 */

/**
 * What the zone page gives its tabs.
 * @typedef {object} ZoneParts
 * @property {Zone} zone
 * @property {(method: string, path: string, options?: import('./assets/lib/api.js').Options) => Promise<any>} call
 *   Sends a request to a path below the zone's.
 * @property {boolean} allProjects Whether an admin is looking at another project's zone.
 * @property {() => void} changed Reports that the tab has changed the zone.
 * @property {(listener: () => void) => void} onChange Subscribes to changes of the zone, whoever made them.
 * @typedef {Page & ZoneParts} ZonePage
 */

/**
 * @typedef {object} Zone
 * @property {string} id
 * @property {string} name
 * @property {string | null} project_id
 * @property {string} email
 * @property {string | null} description
 * @property {number} ttl
 * @property {number} serial
 * @property {string} status
 * @property {string} action
 * @property {string} type
 * @property {boolean} shared
 * @property {string[]} masters
 * @property {string} created_at
 * @property {string | null} updated_at
 * @property {{state: string, has_error: boolean}} [dnssec]
 * @property {{delegation: string | null, delegation_checked_at: string | null, problems: string[]}} [health]
 */

/** @typedef {Pick<Zone, 'id' | 'name' | 'project_id' | 'description' | 'serial' | 'type'> & {deleted_at: string}} DeletedZone */

/**
 * @typedef {{ttl: number | null, records: string[], description?: string | null}} Content
 * @typedef {Content & {id: string, zone_id: string, zone_name: string, name: string, type: string, status: string,
 *   project_id: string | null, version: number, alias?: Alias, access?: Access}} Recordset
 * @typedef {{holder: 'project' | 'other_project' | 'alias' | 'service', update: boolean, delete: boolean}} Access
 * @typedef {{state: string, addresses: string[], resolved_at: string | null, checked_at: string | null,
 *   error: string | null}} Alias
 * @typedef {{name: string, type: string, old: Content | null, new: Content | null,
 *   description?: {old: string | null, new: string | null}}} Difference `description` is there only if it changes.
 * @typedef {{old: number, new: number}} TtlChange
 * @typedef {Difference & {old: Recordset | null, from?: string[]}} Edit An edit that has not been applied yet.
 *   `from` has the keys of the recordsets that are deleted in exchange, as after a rename.
 * @typedef {{generation: number, serial: number | null, created_at: string, user_id: string | null,
 *   recordsets: Difference[], dnssec?: string, previous_serial?: number, edit_id?: string, shortened?: boolean,
 *   zone_ttl?: TtlChange}} Change
 * @typedef {Omit<Change, 'serial'> & {zone_id: string, zone_name: string, zone_deleted: boolean, event: string}} UserChange
 * @typedef {{zone_id: string, zone_name: string, recordset_id: string, name: string, type: string, record: string,
 *   in_network: boolean}} RecordMatch
 * @typedef {{path: (string | number)[], message: string, validator: string}} Violation
 * @typedef {{line: number | null, message: string}} Finding
 * @typedef {{code: string, name: string, type: string, record: string | null, harm: string, correction: string}} Warning
 * @typedef {{errors?: Finding[], warnings?: Finding[], total_errors?: number, total_warnings?: number}} Findings
 * @typedef {Findings & {id: string, status: string, message: string | null, zone_id: string | null}} Task
 * @typedef {Required<Findings> & {zone_id: string | null, zone_name: string | null, mass_deletion: boolean,
 *   summary: Record<'create' | 'replace' | 'delete' | 'unchanged' | 'left_alone', number>,
 *   differences: (Difference & {lines: number[]})[], changeset: {changes: object[]} | null, zone_ttl?: TtlChange,
 *   notes?: Finding[], total_notes?: number, pasted?: {rows: PastedRow[], warnings_if_shared: string[], table?: PastedTable}}} Plan
 * @typedef {{warnings?: Warning[], notes?: Warning[]}} Remarks
 * @typedef {Record<'name' | 'type' | 'ttl' | 'value', string> & {line: number, errors: string[]}} PastedRow
 * @typedef {{titles: string[], columns: (string | null)[], rows: {line: number, cells: string[]}[]}} PastedTable
 * @typedef {{id: string, name: string, names: string[] | null, types: string[] | null, created_at: string,
 *   created_by: string | null, created_by_name: string | null, secret?: string}} UpdateKey
 */

/**
 * @typedef {{zone_id: string, names: string[] | null, types: string[] | null}} TokenRule
 * @typedef {{id: string, name: string, roles: string[], rules: TokenRule[] | null, networks: string[] | null,
 *   created_by: string | null, created_at: string, expires_at: string | null, renew_at?: string, last_used_at: string | null,
 *   created_by_name: string | null, token?: string, warnings?: string[]}} Token
 * @typedef {{kind: 'update' | 'tsig', name: string, zone_name: string | null, zone_deleted: boolean, in_use: boolean}} TokenKey
 * @typedef {{limit: number, used: number | null, zone: {id: string, name: string} | null}} Usage
 * @typedef {'refresh' | 'retry' | 'expire' | 'minimum'} Timer
 * @typedef {Record<Timer | 'negative_ttl', number> & {limits: Record<Timer, {min: number, max: number}>}} Soa
 * @typedef {{records: string[], extra: string[], glue: {name: string, addresses: string[]}[], may_add: boolean,
 *   warnings: string[]}} NsRecords
 */

/**
 * @typedef {{host: string, port: number, name: string | null, state: string, serial: number | null,
 *   error: string | null}} ServerState
 * @typedef {{status: string, serial: number, reason: string | null, nameservers: ServerState[], warnings?: string[]}} Propagation
 */

/**
 * @typedef {object} Delegation
 * @property {string} state
 * @property {string} summary
 * @property {string[]} faults
 * @property {string[]} notes
 */

/**
 * @typedef {object} Dnssec
 * @property {boolean} enabled
 * @property {string} state
 * @property {string | null} denial
 * @property {string | null} algorithm
 * @property {{id: string, role: string, algorithm: string, key_tag: number, state: string, dnskey: string,
 *   created_at: string}[]} keys
 * @property {string[]} ds
 * @property {boolean} ds_was_offered
 * @property {{action: string, at: string | null, waits_for: string | null} | null} next_step
 * @property {string | null} signatures_expire_at
 * @property {string | null} error
 * @property {string[]} undelegated_children
 * @property {string[]} extra_dnskeys
 * @property {string[]} warnings
 */

/**
 * @typedef {{id: string, hostname: string, service_name: string, status: string, heartbeated_at: string}} Service
 * @typedef {{name: string | null, host: string, port: number, zones_behind: number, lag_seconds: number, error: string | null}} ServerLag
 * @typedef {{pools: {name: string, nameservers: ServerLag[], not_watched?: string[]}[], error_count: number,
 *   error_zones: {id: string, name: string, project_id: string | null, reason: string}[]}} Overview
 * @typedef {{coordinator: string, term: number | null, error: string | null, shard_count: number,
 *   members: {name: string, address: string, role: string, reachable: boolean, entries_behind: number | null}[],
 *   producers: {id: string, hostname: string, shards: {first: number, last: number}[]}[]}} Cluster
 * @typedef {{check: string, level: string, problem: string, fix: string}} SetupFinding
 * @typedef {{findings: SetupFinding[], last_backup?: {at: string, place: string} | null}} SetupReport
 * @typedef {{step_seconds: number, instances: number, hosts?: string[], missing: string[],
 *   steps: {instances: number, responses: Record<string, number>}[]}} QueryCounts
 * @typedef {{start: string, changes: number | null, latency_median_ms: number | null,
 *   latency_max_ms: number | null}} Step
 */

export {};
