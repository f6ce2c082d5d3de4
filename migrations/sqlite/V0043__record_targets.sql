-- The names in the data of users' records, by which the records that depend on a name are found. A target is in lower
-- case and has its labels reversed, as in 'org.example.www.', so that the names below another are one range. It may be
-- a word that only looks like a name. Triggers maintain the table, so it stays right whichever release writes.
CREATE TABLE record_targets (
    target       TEXT NOT NULL,
    zone_id      BLOB NOT NULL,
    recordset_id BLOB NOT NULL,
    PRIMARY KEY (target, zone_id, recordset_id)
) STRICT, WITHOUT ROWID;

-- SQLite has no function that splits a text, so the text is rewritten as a JSON array. An SPF policy may split a name
-- between two strings.
CREATE VIEW targets_in_recordsets AS
    SELECT (SELECT group_concat(value || '.', '') FROM (
            SELECT value FROM json_each('[' || replace(json_quote(rtrim(w.value, '.')), '.', '","') || ']')
            ORDER BY key DESC)) AS target,
        r.zone_id, r.id AS recordset_id
    FROM recordsets r CROSS JOIN json_each(r.records) d CROSS JOIN json_each(CASE
        WHEN r.kind <> 'TXT' THEN '[' || replace(json_quote(lower(d.value)), ' ', '","') || ']'
        WHEN replace(d.value, '" "', '') LIKE '%v=spf1%' THEN '[' || replace(json_quote(
            replace(replace(replace(replace(replace(replace(lower(d.value),
                '" "', ''), '\032', ' '), '"', ' '), ':', ' '), '=', ' '), '/', ' ')), ' ', '","') || ']'
        ELSE '[]' END) w
    WHERE r.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB') AND NOT r.managed
        AND w.value GLOB '?*.*' AND w.value GLOB '*[a-z]*' AND length(CAST(w.value AS BLOB)) <= 1024;

INSERT INTO record_targets SELECT * FROM targets_in_recordsets WHERE TRUE ORDER BY 1, 2, 3 ON CONFLICT DO NOTHING;

CREATE TRIGGER recordsets_targets_insert AFTER INSERT ON recordsets
WHEN NEW.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB') AND NOT NEW.managed BEGIN
    INSERT INTO record_targets SELECT * FROM targets_in_recordsets WHERE recordset_id = NEW.id ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER recordsets_targets_before_update BEFORE UPDATE OF records, managed ON recordsets
WHEN OLD.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB') AND NOT OLD.managed BEGIN
    DELETE FROM record_targets WHERE zone_id = OLD.zone_id AND recordset_id = OLD.id
        AND target IN (SELECT target FROM targets_in_recordsets WHERE recordset_id = OLD.id);
END;

CREATE TRIGGER recordsets_targets_update AFTER UPDATE OF records, managed ON recordsets
WHEN NEW.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB') AND NOT NEW.managed BEGIN
    INSERT INTO record_targets SELECT * FROM targets_in_recordsets WHERE recordset_id = NEW.id ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER recordsets_targets_delete BEFORE DELETE ON recordsets
WHEN OLD.kind IN ('MX', 'NS', 'SRV', 'CNAME', 'TYPE240', 'TXT', 'HTTPS', 'SVCB') AND NOT OLD.managed BEGIN
    DELETE FROM record_targets WHERE zone_id = OLD.zone_id AND recordset_id = OLD.id
        AND target IN (SELECT target FROM targets_in_recordsets WHERE recordset_id = OLD.id);
END;
