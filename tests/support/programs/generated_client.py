"""Goes on from the Python example of docs/api-clients.md, with the client that openapi-python-client has generated."""

import json
import subprocess
import time
from pathlib import Path

from guide import client, zone
from ordain_client import AuthenticatedClient, models
from ordain_client.api.recordsets import (
    create_changeset,
    create_recordset,
    delete_recordset,
    list_zone_recordsets,
    update_recordset,
)
from ordain_client.api.status import get_health
from ordain_client.api.zone_files import create_export, get_export, get_export_file
from ordain_client.api.zones import delete_zone, get_zone


def settled_zone():
    for _ in range(600):
        found = get_zone.sync(zone.id, client=client)
        if not isinstance(found, models.Zone) or found.status != models.PropagationStatus.PENDING:
            return found
        time.sleep(0.1)
    raise SystemExit("the zone stays PENDING")


def served(name):
    assert settled_zone().status == models.PropagationStatus.ACTIVE
    return subprocess.check_output(["dig", "@192.0.2.53", "+short", name], text=True).split()


assert get_health.sync(client=client)
names = [f"host{number}.example.com." for number in range(5)]
for name in names:
    new = models.NewRecordset(name=name, type_=models.RecordType.A, records=["192.0.2.1"])
    assert create_recordset.sync(zone.id, client=client, body=new).name == name

query = {"client": client, "limit": 2, "type_": "A", "sort_key": models.ZoneRecordsetsSortKey.NAME}
pages = [list_zone_recordsets.sync(zone_id=zone.id, **query)]
while pages[-1].links.next_:
    pages.append(list_zone_recordsets.sync(zone.id, marker=pages[-1].recordsets[-1].id, **query))
assert [[one.name for one in page.recordsets] for page in pages] == [names[:2], names[2:4], names[4:]]

first, second = pages[0].recordsets
update_recordset.sync(zone.id, first.id, client=client, body=models.RecordsetUpdate(records=["192.0.2.2"]))
delete_recordset.sync(zone.id, second.id, client=client)
item = models.ChangesetItem(op=models.ChangeOperation.UPSERT, name=names[2], type_="A", records=["192.0.2.3"])
done = create_changeset.sync(zone.id, client=client, body=models.NewChangeset(changes=[item]))
assert done.changes[0].result == models.ChangeEffect.UPDATED
assert [served(name) for name in names[:4]] == [["192.0.2.2"], [], ["192.0.2.3"], ["192.0.2.1"]]

export = create_export.sync(zone.id, client=client)
for _ in range(600):
    if get_export.sync(export.id, client=client).status != models.TaskStatus.PENDING:
        break
    time.sleep(0.1)
assert "192.0.2.3" in get_export_file.sync(export.id, client=client)

item.records = ["no address"]
refused = create_changeset.sync(zone.id, client=client, body=models.NewChangeset(changes=[item]))
assert refused.errors.errors[0].path[:2] == ["changes", 0], refused
document = json.loads(Path("openapi.json").read_text())
unknown = AuthenticatedClient(document["servers"][0]["url"], "wrong", prefix="", auth_header_name="X-Auth-Token")
assert isinstance(get_zone.sync(zone.id, client=unknown), models.Unauthorized)

assert delete_zone.sync(zone.id, client=client).action == models.PendingAction.DELETE
assert settled_zone().type_ == "zone_not_found"

# The document's examples are real bodies of most other operations, so the models must carry them unchanged.
carried = 0
for operation in (operation for methods in document["paths"].values() for operation in methods.values()):
    for body in (operation.get("requestBody", {}), *operation["responses"].values()):
        media = body.get("content", {}).get("application/json", {})
        # A union has no class.
        if "example" in media and (model := getattr(models, media["schema"]["$ref"].rpartition("/")[2], None)):
            assert model.from_dict(media["example"]).to_dict() == media["example"], operation["operationId"]
            carried += 1
assert carried > 80, carried
