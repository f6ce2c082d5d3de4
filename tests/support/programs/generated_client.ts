// Must compile against the types that openapi-typescript has generated.

import type { components, operations } from './ordain';

type Schemas = components['schemas'];
type Listed = operations['listZones']['responses'][200]['content']['application/json'];

export const zone: Schemas['NewZone'] = { name: 'example.org.', email: 'admin@example.org' };
export const statuses = (page: Listed): Schemas['PropagationStatus'][] => page.zones.map((one) => one.status);
export const underReleasedName = (result: Schemas['ChangesetResult']): Schemas['Changed'] => result;
// @ts-expect-error A recordset needs a name.
export const nameless: Schemas['NewRecordset'] = { type: 'A', records: ['192.0.2.1'] };
// @ts-expect-error There is no such operation.
export const item: Schemas['ChangesetItem'] = { op: 'rename' };
export const planned = (plan: Schemas['Plan']): Schemas['NewChangeset'] | null => plan.changeset;

type Refusal = operations['listZones']['responses'][401 | 403 | 406 | 413]['content']['application/json'];
export const cause = (error: Refusal): string[] => [error.type, error.message, error.request_id];
