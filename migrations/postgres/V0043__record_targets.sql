-- The names in the data of users' records, by which the records that depend on a name are found. A target is in lower
-- case and has its labels reversed, as in 'org.example.www.', so that the names below another are one range. It may be
-- a word that only looks like a name. Triggers maintain the table, so it stays right whichever release writes.

-- Writers wait until the table is filled and the triggers exist. Readers go on.
LOCK TABLE zones, recordsets IN EXCLUSIVE MODE;

CREATE TABLE record_targets (
    target       TEXT COLLATE "C" NOT NULL,
    zone_id      UUID NOT NULL,
    recordset_id UUID NOT NULL
);

-- PostgreSQL cannot decode an escaped NUL, so any is dropped first. An SPF policy may split a name between two strings.
CREATE FUNCTION record_targets_of(kind TEXT, records TEXT) RETURNS SETOF TEXT LANGUAGE sql IMMUTABLE AS $$
    SELECT (SELECT string_agg(l.label || '.', '' ORDER BY l.place DESC)
        FROM unnest(string_to_array(rtrim(w.word, '.'), '.')) WITH ORDINALITY l (label, place))
    FROM json_array_elements_text(CASE strpos(records, '\u0000') WHEN 0 THEN records
            ELSE regexp_replace(records, '(\\\\)|\\u0000', '\1', 'g') END::JSON) d (value),
        unnest(string_to_array(CASE
            WHEN kind <> 'TXT' THEN lower(d.value COLLATE "C")
            WHEN replace(lower(d.value COLLATE "C"), '" "', '') LIKE '%v=spf1%'
                THEN translate(replace(replace(lower(d.value COLLATE "C"), '" "', ''), '\032', ' '), '":=/', '    ')
            END, ' ')) w (word)
    WHERE w.word LIKE '_%.%' AND w.word ~ '[a-z]' AND octet_length(w.word) <= 1024
$$;

INSERT INTO record_targets (target, zone_id, recordset_id)
    SELECT DISTINCT t, r.zone_id, r.id FROM recordsets r, record_targets_of(r.kind, r.records) t
    WHERE r.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB') AND NOT r.managed;
ALTER TABLE record_targets ADD PRIMARY KEY (target, zone_id, recordset_id);

CREATE FUNCTION replace_record_targets() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF TG_OP <> 'INSERT' AND NOT OLD.managed THEN
        DELETE FROM record_targets
        WHERE target = ANY (ARRAY(SELECT t FROM record_targets_of(OLD.kind, OLD.records) t))
            AND zone_id = OLD.zone_id AND recordset_id = OLD.id;
    END IF;
    IF TG_OP <> 'DELETE' AND NOT NEW.managed THEN
        INSERT INTO record_targets (target, zone_id, recordset_id)
        SELECT t, NEW.zone_id, NEW.id FROM record_targets_of(NEW.kind, NEW.records) t ON CONFLICT DO NOTHING;
    END IF;
    RETURN NULL;
END $$;

CREATE TRIGGER recordsets_targets_insert AFTER INSERT ON recordsets FOR EACH ROW
    WHEN (NEW.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB') AND NOT NEW.managed)
    EXECUTE FUNCTION replace_record_targets();

CREATE TRIGGER recordsets_targets_update AFTER UPDATE OF records, managed ON recordsets FOR EACH ROW
    WHEN (NEW.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB')
        AND (OLD.records <> NEW.records OR OLD.managed <> NEW.managed))
    EXECUTE FUNCTION replace_record_targets();

CREATE TRIGGER recordsets_targets_delete AFTER DELETE ON recordsets FOR EACH ROW
    WHEN (OLD.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB') AND NOT OLD.managed)
    EXECUTE FUNCTION replace_record_targets();
