//! Reads the key and the argument of an operation.

use checkers::history::Value;
use workloads::generator::Invocation;

/// The key, as text.
///
/// # Errors
///
/// That the operation has none, in words.
pub(super) fn key(op: &Invocation) -> Result<String, String> {
    let key = op.key.as_ref().and_then(text);
    key.ok_or_else(|| format!("{} needs a key, not {:?}", op.f, op.key))
}

/// A key as text; none if it is neither text nor a whole number.
pub(super) fn text(key: &Value) -> Option<String> {
    match key {
        Value::Str(text) => Some(text.to_string()),
        Value::Int(number) => Some(number.to_string()),
        _ => None,
    }
}

/// The argument, or a part of it, where it must be a whole number.
///
/// # Errors
///
/// That it is something else, in words.
pub(super) fn number(op: &Invocation, value: &Value) -> Result<i64, String> {
    let number = value.as_int();
    number.ok_or_else(|| format!("{} needs an integer, not {value}", op.f))
}

/// What a compare-and-set expects, none if the key must be absent, and what it writes.
///
/// # Errors
///
/// That the argument is not two such values, in words.
pub(super) fn old_and_new(op: &Invocation) -> Result<(Option<i64>, i64), String> {
    match op.value.as_list() {
        Some([Value::Nil, new]) => Ok((None, number(op, new)?)),
        Some([old, new]) => Ok((Some(number(op, old)?), number(op, new)?)),
        _ => Err(format!("cas needs two values, not {}", op.value)),
    }
}

/// That a system does not do it.
pub(super) fn unknown(op: &Invocation) -> String {
    format!("this system has no operation {:?}", op.f.as_str())
}

#[cfg(test)]
mod tests {
    use checkers::history::F;

    use super::*;

    #[test]
    fn what_is_no_argument_is_told_with_its_operation() {
        let of = |key, value| Invocation::new(F::new("cas"), key, value);
        let pair = |old, new| Value::List(vec![old, new]);
        let op = of(Some(Value::Int(7)), pair(Value::Nil, Value::Int(1)));
        assert_eq!(key(&op).as_deref(), Ok("7"));
        assert_eq!(old_and_new(&op), Ok((None, 1)));
        let op = of(None, pair(Value::Int(1), Value::Int(2)));
        assert_eq!(key(&op), Err("cas needs a key, not None".into()));
        assert_eq!(old_and_new(&op), Ok((Some(1), 2)));
        let op = of(None, pair(Value::Int(1), Value::Nil));
        let error = Err("cas needs an integer, not nil".to_owned());
        assert_eq!(old_and_new(&op), error);
        assert!(old_and_new(&of(None, Value::Int(1))).is_err());
        assert_eq!(unknown(&op), "this system has no operation \"cas\"");
    }
}
