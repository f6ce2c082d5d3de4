//! The titles of columns and the labels of lines, in several languages.

use super::words::leading_types;
use crate::dns::record_type::RecordType;

/// A longer text is no title, whatever it starts with.
const MAX_TITLE_BYTES: usize = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Column {
    Type,
    Name,
    /// It is the name, unless another column is.
    Domain,
    Value,
    Ttl,
    Priority,
    Weight,
    Port,
    Service,
    Protocol,
    /// The flags of CAA. No title gives this role.
    Flags,
    /// The tag of CAA. No title gives this role.
    Tag,
    /// It is no part of the record.
    Remark,
    /// The user has said that it is no part of the record.
    Ignored,
    Unknown,
}

#[rustfmt::skip]
const TITLES: [(Column, &[&str]); 11] = [
    (Column::Type, &[
        "type", "typ", "tipo", "recordtype", "eintragstyp", "type d'enregistrement", "tipo de registro",
        "tipo de registo", "tipo di record", "typ rekordu", "oppføringstype", "posttyp", "类型", "记录类型", "種類",
    ]),
    (Column::Name, &[
        "name", "host", "hostname", "host name", "host record", "owner", "subdomain", "sub domain", "from", "nom", "hôte",
        "nom d'hôte", "sous domaine", "nombre", "nome", "subdominio", "naam", "hostnaam", "nazwa", "vert", "värd", "名称",
        "主机记录", "ホスト名",
    ]),
    (Column::Domain, &["domain", "domain name", "zone", "domaine", "dominio", "domínio", "domena", "domein"]),
    (Column::Value, &[
        "value", "values", "data", "rdata", "content", "contents", "target", "destination", "answer", "address",
        "ip address", "ip", "mail server", "mailserver", "server", "points to", "points to address", "to",
        "required value", "required data", "expected value", "enter this value", "add this value", "wert", "ziel",
        "inhalt", "zeigt auf", "valeur", "cible", "valor", "destino", "respuesta", "valore", "destinazione", "waarde",
        "antwoord", "wartość", "verdi", "värde", "值", "记录值", "値",
    ]),
    (Column::Ttl, &["ttl", "time to live", "durée de vie"]),
    (Column::Priority, &[
        "priority", "prio", "preference", "pref", "priorität", "priorité", "prioridad", "prioridade", "priorità",
        "prioriteit", "priorytet", "prioritet", "优先级", "優先度",
    ]),
    (Column::Weight, &["weight", "gewicht", "gewichtung", "poids", "pondération", "peso"]),
    (Column::Port, &["port", "puerto", "porta", "poort"]),
    (Column::Service, &["service", "dienst", "servicio", "servizio", "serviço"]),
    (Column::Protocol, &["protocol", "protokoll", "protocole", "protocolo", "protocollo"]),
    (Column::Remark, &[
        "status", "proxy status", "current value", "current data", "class", "purpose", "description", "comment",
        "comments", "note", "notes", "remark", "remarks", "action", "actions", "#", "no", "no.", "nr", "nr.", "id",
    ]),
];

impl Column {
    /// Reads titles such as `Record type`, `Name/Host/Alias`, `TXT value` and `TTL (seconds)`.
    pub(super) fn titled(title: &str) -> Self {
        if title.is_empty() || title.len() > MAX_TITLE_BYTES {
            return Self::Unknown;
        }
        let title = title.to_lowercase().replace(['-', '_'], " ").replace('\u{2019}', "'");
        let title = title.split(['/', '(', ':', '<']).next().unwrap_or_default();
        let mut title = title.split(" or ").next().unwrap_or_default().trim().trim_matches('*');
        loop {
            if let Some((column, _)) = TITLES.iter().find(|(_, titles)| titles.contains(&title)) {
                return *column;
            }
            let mut prefixes = ["#", "dns ", "record ", "txt ", "mx ", "cname "].into_iter();
            match prefixes.find_map(|prefix| title.strip_prefix(prefix)) {
                Some(rest) => title = rest.trim_start(),
                None => return Self::Unknown,
            }
        }
    }

    pub(super) const fn is_ignored(self) -> bool {
        matches!(self, Self::Remark | Self::Ignored | Self::Unknown)
    }

    pub(super) const fn is_number(self) -> bool {
        matches!(self, Self::Priority | Self::Weight | Self::Port)
    }

    /// The word for the column in messages.
    pub(super) fn noun(self) -> String {
        if self == Self::Ttl { "TTL".into() } else { format!("{self:?}").to_lowercase() }
    }
}

/// The type that titles such as `CNAME value` or a heading such as `TXT records` name, if there is only one.
pub(super) fn named_type<'a>(texts: impl Iterator<Item = &'a str>) -> Option<RecordType> {
    let mut kinds = texts
        .flat_map(leading_types)
        .map(|kind| if kind == RecordType::Spf { RecordType::Txt } else { kind });
    let first = kinds.next()?;
    kinds.all(|kind| kind == first).then_some(first)
}
