-- Lists keep their indexes for the default order, names, record data, a zone's recordsets by type, and zones by status.
-- Other orders and filters are searches. No index then has a column that a change of a recordset's records or TTL sets.

-- Running processes lock these tables in either order. Losing a deadlock releases the locks, and the loop tries again.
DO $$
BEGIN
    LOOP
        BEGIN
            LOCK TABLE zones, recordsets, zone_updates IN ACCESS EXCLUSIVE MODE;
            EXIT;
        EXCEPTION WHEN deadlock_detected THEN NULL;
        END;
    END LOOP;
END $$;

DROP INDEX zones_project_id;
DROP INDEX zones_project_serial;
DROP INDEX zones_project_ttl;
DROP INDEX zones_serial;
DROP INDEX zones_ttl;

DROP INDEX recordsets_project_id;
DROP INDEX recordsets_project_zone;
DROP INDEX recordsets_zone_generation;
DROP INDEX recordsets_kind;
DROP INDEX recordsets_project_kind;
DROP INDEX recordsets_ttl;
DROP INDEX recordsets_project_ttl;
DROP INDEX recordsets_zone_ttl;
DROP INDEX recordsets_updated;
DROP INDEX recordsets_project_updated;
DROP INDEX recordsets_zone_updated;

DROP INDEX recordsets_zone_kind;
CREATE INDEX recordsets_zone_kind ON recordsets (zone_id, kind, id) WHERE name <> '';

DROP TRIGGER zones_updates_insert ON zones;
DROP TRIGGER zones_updates_update ON zones;
DROP TRIGGER zones_updates_delete ON zones;
DROP FUNCTION track_zone_update();
DROP TABLE zone_updates;

-- For processes of release 0.2.0, which list zones by updated_at from here during a rolling upgrade.
CREATE VIEW zone_updates AS
    SELECT COALESCE(updated_at, -1) AS updated_at, id, project_id FROM zones WHERE deleted = '0' AND status = 'ACTIVE';
