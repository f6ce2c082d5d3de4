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
