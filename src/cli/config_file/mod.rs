//! Edits the operator's configuration, and keeps its comments and layout. A key is named by its dotted path.
//!
//! Invariant: an error never quotes a line, because the line may hold a secret.

mod lists;

use std::fmt::Display;
use std::ops::Range;

use anyhow::{Context as _, anyhow};
use ordain_config::Settings;
use ordain_config::load::ConfigError;
use toml_edit::{DocumentMut, Item, Table, TableLike, Value};

pub(super) struct ConfigFile(DocumentMut);

impl ConfigFile {
    pub(super) fn parse(text: &str) -> anyhow::Result<Self> {
        let document = text.parse::<DocumentMut>();
        document.map(Self).map_err(|error| invalid(text, error.span(), error.message()))
    }

    pub(super) fn text(&self) -> String {
        self.0.to_string()
    }

    /// Reads the settings without the environment, which is not the service's.
    pub(super) fn settings(&self) -> anyhow::Result<Settings> {
        let text = self.text();
        let tree = toml::from_str(&text).map_err(|error| invalid(&text, error.span(), error.message()))?;
        Ok(Settings::from_tree(tree).map_err(|mistakes| ConfigError::Mistakes { mistakes })?)
    }

    pub(super) fn has(&self, path: &str) -> bool {
        self.get(path).is_some()
    }

    pub(super) fn string(&self, path: &str) -> Option<&str> {
        self.get(path)?.as_str()
    }

    /// Reads a list, which the configuration may also write as one string with commas.
    pub(super) fn strings(&self, path: &str) -> Vec<String> {
        match self.get(path).and_then(Item::as_value) {
            Some(Value::Array(items)) => items.iter().filter_map(Value::as_str).map(String::from).collect(),
            Some(Value::String(text)) => {
                let items = text.value().split(',').map(str::trim);
                items.filter(|item| !item.is_empty()).map(String::from).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Replaces a value, and keeps the comments above and after it.
    pub(super) fn set(&mut self, path: &str, value: impl Into<Value>) -> anyhow::Result<()> {
        let mut value: Value = value.into();
        if let Some(old) = self.get(path).and_then(Item::as_value) {
            value.decor_mut().clone_from(old.decor());
        }
        let (section, key) = self.section_of(path)?;
        *section.entry(key).or_insert(Item::None) = Item::Value(value);
        Ok(())
    }

    /// Replaces a whole list. The comments between its brackets go with it.
    pub(super) fn set_list(
        &mut self,
        path: &str,
        items: impl IntoIterator<Item: Display>,
    ) -> anyhow::Result<()> {
        self.set(path, Value::from_iter(items.into_iter().map(|item| item.to_string())))
    }

    /// Takes the `removed` entries out of a list, and appends those of `added` that it lacks. The other entries keep
    /// their lines and comments. Returns true if the list has changed.
    pub(super) fn change_list(
        &mut self,
        path: &str,
        removed: &[String],
        added: &[String],
    ) -> anyhow::Result<bool> {
        let old = self.strings(path);
        let mut new = old.clone();
        new.retain(|entry| !removed.contains(entry));
        let kept = new.len();
        for entry in added {
            if !new.contains(entry) {
                new.push(entry.clone());
            }
        }
        if new == old {
            return Ok(false);
        }
        let (section, key) = self.section_of(path)?;
        if let Some(list) = section.get_mut(key).and_then(Item::as_array_mut) {
            lists::change(list, removed, new.iter().skip(kept));
        } else {
            self.set_list(path, new)?;
        }
        Ok(true)
    }

    /// Puts a comment above a key, unless the key has one.
    pub(super) fn comment(&mut self, path: &str, text: &str) -> anyhow::Result<()> {
        let (section, key) = self.section_of(path)?;
        if let Some(mut key) = section.key_mut(key) {
            let decor = key.leaf_decor_mut();
            if !lists::text_of(decor.prefix()).contains('#') {
                decor.set_prefix(format!("# {text}\n"));
            }
        }
        Ok(())
    }

    fn remove_section(&mut self, name: &str) {
        self.0.remove(name);
    }

    /// Removes a key, and its section if that has no other.
    pub(super) fn remove_key(&mut self, section: &str, key: &str) {
        let Some(keys) = self.0.get_mut(section).and_then(Item::as_table_like_mut) else { return };
        keys.remove(key);
        if keys.is_empty() {
            self.remove_section(section);
        }
    }

    fn get(&self, path: &str) -> Option<&Item> {
        path.split('.').try_fold(self.0.as_item(), |item, key| item.get(key))
    }

    /// Returns the section of a dotted path, which is created if it is missing, and the key in it.
    fn section_of<'p>(&mut self, path: &'p str) -> anyhow::Result<(&mut dyn TableLike, &'p str)> {
        let (sections, key) = path.rsplit_once('.').context("a key must be in a section")?;
        let mut section: &mut dyn TableLike = self.0.as_table_mut();
        for name in sections.split('.') {
            let inner = section.entry(name).or_insert(Item::Table(Table::new()));
            section = inner.as_table_like_mut().with_context(|| format!("{name} is not a section"))?;
        }
        Ok((section, key))
    }
}

fn invalid(text: &str, place: Option<Range<usize>>, cause: &str) -> anyhow::Error {
    let before = place.and_then(|place| text.get(..place.start)).unwrap_or(text);
    let line = before.split('\n').count();
    anyhow!("invalid TOML in line {line} of the configuration: {cause}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_list_keeps_its_comments_and_layout() {
        for (old, new) in [
            (r#"["a", "old"] # why"#, r#"["a", "new"] # why"#),
            (r#"["old", 'a']"#, r#"['a', "new"]"#),
            (r#"[ "a", "old", "b" ]"#, r#"[ "a", "b", "new" ]"#),
            (r#"["old"]"#, r#"["new"]"#),
            ("['new']", "['new']"),
            (r#""a, old," # why"#, r#"["a", "new"] # why"#),
            (
                "[\n  \"a\", # first\n  \"old\", # gone\n  # above\n  \"b\", # last\n]",
                "[\n  \"a\", # first\n  # above\n  \"b\", # last\n  \"new\",\n]",
            ),
            ("[\n  \"a\", # first\n  \"old\" # gone\n]", "[\n  \"a\", # first\n  \"new\"\n]"),
        ] {
            let file = |list: &str| format!("[section] # heading\n# The list.\nlist = {list}\nother = 1\n");
            let mut config = ConfigFile::parse(&file(old)).unwrap();
            let has_changed = config.change_list("section.list", &["old".into()], &["new".into()]).unwrap();
            assert_eq!(config.text(), file(new));
            assert_eq!(has_changed, old != new, "{old}");
        }
    }

    #[test]
    fn new_value_keeps_the_operators_comments() {
        let file = |value: u8| format!("[section]\n# Above.\nkey =  {value} # After.\n");
        let mut config = ConfigFile::parse(&file(1)).unwrap();
        config.set("section.key", 2_i64).unwrap();
        config.comment("section.key", "Another.").unwrap();
        assert_eq!(config.text(), file(2));
    }

    #[test]
    fn syntax_error_names_the_line_without_quoting_it() {
        let error = ConfigFile::parse("[secrets]\nkeys = hunter2\n").err().unwrap().to_string();
        assert!(error.contains("line 2") && !error.contains("hunter2"), "{error}");
    }
}
