-- The database that the rows were last seen in. Another identity means that they were restored, and may be older than
-- what the name servers have. It has at most one row.
CREATE TABLE database_identity (
    id          BIGINT PRIMARY KEY CHECK (id = 1),
    identity    TEXT COLLATE "C" NOT NULL,
    restored_at BIGINT
);

-- The latest restore or recheck of a pool. round is a random number. Its zones that were created up to newest_zone are
-- not published until their name servers were asked for their serials.
CREATE TABLE pool_checks (
    pool_id     UUID PRIMARY KEY REFERENCES pools (id) ON DELETE CASCADE,
    round       BIGINT NOT NULL,
    newest_zone BIGINT NOT NULL
);

-- round is the last one in which the zone's name servers were asked. The serial that follows base_serial must be above
-- floor_serial. raises counts the serials since raises_since that were published only to get above a name server's.
CREATE TABLE zone_checks (
    zone_id      UUID PRIMARY KEY REFERENCES zones (id) ON DELETE CASCADE,
    round        BIGINT,
    base_serial  BIGINT NOT NULL,
    floor_serial BIGINT NOT NULL,
    raises       BIGINT NOT NULL,
    raises_since BIGINT NOT NULL
);

-- The table and the database are new after pg_restore, the system id in another cluster, and the timeline after a
-- promotion or a point-in-time recovery. Some hosted services do not offer the last two.
CREATE FUNCTION current_database_identity() RETURNS TEXT LANGUAGE plpgsql AS $$
DECLARE
    found_identity TEXT;
BEGIN
    found_identity := 'table ' || 'database_identity'::regclass::oid
        || ', database ' || (SELECT oid FROM pg_database WHERE datname = current_database());
    BEGIN
        found_identity := found_identity || ', system ' || (SELECT system_identifier FROM pg_control_system());
    EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR undefined_function THEN NULL;
    END;
    BEGIN
        found_identity := found_identity || ', timeline ' || left(pg_walfile_name(pg_current_wal_lsn()), 8);
    EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR undefined_function
        OR object_not_in_prerequisite_state THEN NULL;
    END;
    RETURN found_identity;
END
$$;
