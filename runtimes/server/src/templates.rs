//! The placeholders in commands, files and requests. They have the syntax of Jinja.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use minijinja::value::Serde;
use minijinja::{Environment, Error, ErrorKind, UndefinedBehavior};
use serde_json::{Map, Value};

/// The variables of a template, by name.
pub(crate) type Variables = Map<String, Value>;

#[derive(Debug)]
pub(crate) struct Templates(Environment<'static>);

impl Templates {
    pub(crate) fn new() -> Templates {
        let mut environment = Environment::new();
        // A condition may ask for a field that is missing. Any other use of one is a mistake.
        environment.set_undefined_behavior(UndefinedBehavior::SemiStrict);
        environment
            .add_filter("b64encode", |value: minijinja::Value| STANDARD.encode(value.to_string()));
        environment.add_filter("b64decode", |text: &str| {
            let bytes =
                STANDARD.decode(text).map_err(|_| invalid(format!("`{text}` is not Base64")))?;
            Ok::<_, Error>(String::from_utf8_lossy(&bytes).into_owned())
        });
        environment.add_filter("fromjson", |text: &str| {
            let value: Value =
                serde_json::from_str(text).map_err(|_| invalid(format!("`{text}` is not JSON")))?;
            Ok::<_, Error>(minijinja::Value::from(Serde(value)))
        });
        Templates(environment)
    }

    pub(crate) fn render(&self, template: &str, variables: &Variables) -> Result<String, String> {
        if !template.contains('{') {
            return Ok(template.to_owned());
        }
        self.0.render_str(template, Serde(variables)).map_err(|error| explain(template, &error))
    }

    pub(crate) fn holds(&self, condition: &str, variables: &Variables) -> Result<bool, String> {
        Ok(self.evaluate(condition, variables)?.is_true())
    }

    /// Renders the strings in a value. A string that is only `{{ expression }}` takes the type of
    /// that expression.
    pub(crate) fn fill(&self, template: &Value, variables: &Variables) -> Result<Value, String> {
        Ok(match template {
            Value::String(text) => match sole_expression(text) {
                Some(expression) => {
                    let value = self.evaluate(expression, variables)?;
                    if value.is_undefined() {
                        return Err(format!("`{text}` has no value"));
                    }
                    serde_json::to_value(value).map_err(|error| error.to_string())?
                }
                None => Value::String(self.render(text, variables)?),
            },
            Value::Array(items) => {
                items.iter().map(|item| self.fill(item, variables)).collect::<Result<_, _>>()?
            }
            Value::Object(fields) => {
                let mut filled = Map::new();
                for (name, field) in fields {
                    filled.insert(self.render(name, variables)?, self.fill(field, variables)?);
                }
                Value::Object(filled)
            }
            other => other.clone(),
        })
    }

    fn evaluate(
        &self,
        expression: &str,
        variables: &Variables,
    ) -> Result<minijinja::Value, String> {
        let compiled = self.0.compile_expression(expression);
        compiled
            .and_then(|compiled| compiled.eval(Serde(variables)))
            .map_err(|error| explain(expression, &error))
    }

    /// Checks the syntax of a template, and that it uses only the `known` variables.
    pub(crate) fn check(&self, template: &str, known: &[&str]) -> Result<(), String> {
        let compiled =
            self.0.template_from_str(template).map_err(|error| explain(template, &error))?;
        let is_known = |name: &String| {
            known.contains(&name.as_str()) || self.0.globals().any(|(global, _)| global == name)
        };
        let used = BTreeSet::from_iter(compiled.undeclared_variables(false));
        match used.iter().find(|name| !is_known(name)) {
            Some(name) => Err(format!("unknown variable `{name}`; use {}", known.join(", "))),
            None => Ok(()),
        }
    }
}

fn sole_expression(text: &str) -> Option<&str> {
    text.strip_prefix("{{")?.strip_suffix("}}").filter(|inside| !inside.contains("{{"))
}

fn invalid(problem: String) -> Error {
    Error::new(ErrorKind::InvalidOperation, problem)
}

fn explain(source: &str, error: &Error) -> String {
    let detail = error.detail().map(|detail| format!(": {detail}")).unwrap_or_default();
    format!("{}{detail}, in `{source}`", error.kind())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn variables() -> Variables {
        serde_json::from_value(json!({ "key": 7, "hosts": [{ "host": "n1" }, { "host": "n2" }] }))
            .unwrap()
    }

    #[test]
    fn a_sole_expression_keeps_its_type() {
        let template = json!({
            "k{{ key }}": ["{{ key }}", "{{ key }}{{ key }}", "{{ key | b64encode | b64decode }}"],
        });
        assert_eq!(
            Templates::new().fill(&template, &variables()),
            Ok(json!({ "k7": [7, "77", "7"] }))
        );
    }

    #[test]
    fn only_a_condition_may_use_a_missing_field() {
        let templates = Templates::new();
        assert_eq!(templates.holds("hosts[0].missing", &variables()), Ok(false));
        assert!(templates.render("-{{ hosts[0].missing }}", &variables()).is_err());
        assert!(templates.fill(&json!("{{ hosts[0].missing }}"), &variables()).is_err());
    }

    #[test]
    fn a_check_names_an_unknown_variable() {
        let check = |template| Templates::new().check(template, &["host", "hosts"]);
        assert_eq!(check("{% for peer in hosts %}{{ peer.host }}{% endfor %}"), Ok(()));
        assert_eq!(check("{{ hots }}"), Err("unknown variable `hots`; use host, hosts".to_owned()));
        assert!(check("{{ host").unwrap_err().starts_with("syntax error"));
    }
}
