//! Legal orders, as proofs that others can check.

use super::exact::{self, Exact, Finding};
use super::infer::{self, Kinds};
use super::search::{self, AnyModel};
use super::{Group, Linearizable, ways};
use crate::Budget;
use crate::calls::Calls;
use crate::history::Value;
use crate::history::dictionary::NIL;
use crate::model::Known;

/// A legal order of the calls of one object, or of objects that some call connects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// The model.
    pub model: Known,
    /// What an object of a single value held at first; nil if it was absent, and of others.
    pub absent: Value,
    /// The indices of the starts of the calls, in the order in which they took effect. Calls of
    /// unknown outcome that are not among them never did.
    pub calls: Vec<usize>,
}

impl Linearizable {
    /// The model by which the object of that key is judged; nil for an object without a key.
    #[must_use]
    pub fn model_of(&self, calls: &Calls, key: &Value) -> Option<Known> {
        let kinds = Kinds::of(calls, self.asked);
        let same = |number: &u32| calls.value(*number) == *key;
        let mut numbers = calls.key.iter().copied();
        let number = numbers.find(same)?;
        let place = usize::from(kinds.of[number as usize]).checked_sub(1)?;
        kinds.list.get(place).copied()
    }

    /// What an absent key of a key-value store holds in these calls: nil or an empty text.
    #[must_use]
    pub fn absent(calls: &Calls) -> Value {
        if infer::absent_is_empty(calls) {
            Value::str("")
        } else {
            Value::Nil
        }
    }

    /// What the object of that key held before the first call.
    #[must_use]
    pub fn initial(&self, calls: &Calls, key: &Value) -> Value {
        let mut numbers = calls.key.iter().copied();
        let number = numbers.find(|number| calls.value(*number) == *key);
        initial(calls, number.unwrap_or(NIL), self.model_of(calls, key))
    }

    /// A legal order for each object of a history that is linearizable. The error names an
    /// object for which none was found, which happens only where a search was needed.
    ///
    /// # Errors
    ///
    /// The object, and what it lacks.
    pub fn orders(&self, calls: &Calls, budget: &Budget) -> Result<Vec<Order>, String> {
        let stricter = self.in_process_order.then(|| calls.without_ties());
        let Some(stricter) = stricter.flatten() else {
            return self.find_orders(calls, budget, false);
        };
        let orders = self.find_orders(&stricter, budget, false);
        orders.or_else(|_| self.find_orders(calls, budget, true))
    }

    fn find_orders(
        self,
        calls: &Calls,
        budget: &Budget,
        in_order: bool,
    ) -> Result<Vec<Order>, String> {
        let kinds = Kinds::of(calls, self.asked);
        let mut group = Group::new(calls, budget, &kinds);
        let mut orders = Vec::new();
        for (place, &known) in kinds.list.iter().enumerate() {
            group.place = place;
            let (algorithm, model) = ways(known, calls, budget, in_order);
            match algorithm {
                Some((_, exact)) => group.ordered(known, &*exact, &*model, &mut orders),
                None => {
                    let groups = group.connected(group.groups(&group.keys()));
                    group.ordered_by_search(known, &*model, groups, &mut orders)
                }
            }?;
        }
        Ok(orders)
    }
}

fn initial(calls: &Calls, key: u32, model: Option<Known>) -> Value {
    match calls.initial(key) {
        NIL if model == Some(Known::KeyValue) => Linearizable::absent(calls),
        value => calls.value(value),
    }
}

impl Group<'_> {
    fn ordered(
        &self,
        known: Known,
        exact: &dyn Exact,
        model: &dyn AnyModel,
        orders: &mut Vec<Order>,
    ) -> Result<(), String> {
        let objects = exact::by_key(exact, self.calls, &|key| self.kinds.is(key, self.place));
        let mut to_search = Vec::new();
        for (key, rows) in &objects {
            let exactly = exact.knows_initial() || self.calls.initial(*key) == NIL;
            let finding = exactly.then(|| exact.judge(self.calls, rows));
            let order = match finding {
                Some(Finding::Linearizable { .. }) => exact.order(self.calls, rows),
                _ => None,
            };
            match order {
                Some(order) => orders.push(self.order(known, &order)),
                None => to_search.push(*key),
            }
        }
        drop(objects);
        if to_search.is_empty() {
            return Ok(());
        }
        self.ordered_by_search(known, model, self.groups(&to_search), orders)
    }

    fn ordered_by_search(
        &self,
        known: Known,
        model: &dyn AnyModel,
        groups: Vec<Vec<u32>>,
        orders: &mut Vec<Order>,
    ) -> Result<(), String> {
        for group in groups {
            let key = group
                .first()
                .map_or(NIL, |call| self.calls.key[*call as usize]);
            let model = self.holding(model, key);
            for order in search::orders(&*model, self.calls, &group, self.budget) {
                let order = order.map_err(|key| {
                    format!("no order of the operations of {key} was found; give it more time")
                })?;
                orders.push(self.order(known, &order));
            }
        }
        Ok(())
    }

    fn order(&self, model: Known, order: &[u32]) -> Order {
        let key = order.first();
        let key = key.map_or(NIL, |call| self.calls.key[*call as usize]);
        Order {
            model,
            absent: initial(self.calls, key, Some(model)),
            calls: order.iter().map(|call| self.calls.index(*call)).collect(),
        }
    }
}
