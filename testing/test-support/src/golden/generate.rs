//! Generates values of a type from its `Deserialize` implementation: one for each variant of each enum in it.
//!
//! Options are present, lists and maps have one item, numbers count up, and a string is the name of its field.

use serde::de::value::{Error, U32Deserializer};
use serde::de::{self, Deserialize, DeserializeSeed, Error as _, Visitor};
use std::any::type_name;
use std::collections::{BTreeSet, VecDeque};

/// Byte strings are an encoded tag set (`k=v`), the only type that validates them.
const BYTES: &[u8] = b"\x01k\x01v";

/// Only a type whose first variant contains the type itself nests deeper.
const DEPTH_MAX: usize = 64;

/// Constrains the values below a field, for types that validate what they decode.
#[derive(Clone, Copy, Debug)]
pub enum Hint {
    /// All integers have this value.
    Number(u8),
    /// All strings have this value.
    Text(&'static str),
    /// Enums have their first variant. Their other variants need samples elsewhere.
    FirstVariant,
}

/// A field or a variant on the way to a value.
#[derive(Clone, Copy, PartialEq)]
struct Step {
    /// The struct, enum or struct variant that has it.
    owner: &'static str,
    name: &'static str,
}

#[derive(Default)]
pub(crate) struct Generator {
    /// By `Owner.field`.
    pub hints: Vec<(&'static str, Hint)>,
    /// Paths of the structs and enums that values have contained so far, with their type arguments.
    pub types: BTreeSet<&'static str>,
    /// Enums whose variants have values already.
    explored: BTreeSet<&'static str>,
    /// Values still to generate: a name, and the variant of each enum in order of appearance. Later enums have
    /// their first variant.
    plans: VecDeque<(String, Vec<u32>)>,
    plan: Vec<u32>,
    name: String,
    chosen: Vec<u32>,
    path: Vec<Step>,
    counter: u8,
}

impl Generator {
    /// Returns values with their names, such as `CreateTask.task.kind.Batch`. An enum that an earlier call has
    /// explored is explored again only if it is `T` itself.
    pub fn values<T: Deserialize<'static>>(&mut self) -> Result<Vec<(String, T)>, String> {
        self.explored.remove(type_name::<T>());
        self.plans = VecDeque::from([(String::new(), Vec::new())]);
        let mut values = Vec::new();
        while let Some(next) = self.plans.pop_front() {
            (self.name, self.plan) = next;
            self.chosen.clear();
            self.path.clear();
            self.counter = 0;

            let value =
                T::deserialize(&mut *self).map_err(|error| format!("{error} (at {})", self.place()))?;
            values.push((std::mem::take(&mut self.name), value));
        }
        Ok(values)
    }

    fn place(&self) -> String {
        let steps: Vec<String> =
            self.path.iter().map(|step| format!("{}.{}", step.owner, step.name)).collect();
        steps.join(" > ")
    }

    /// The hints that apply here, innermost first.
    fn hints(&self) -> impl Iterator<Item = Hint> {
        self.path.iter().rev().flat_map(|step| {
            let applies = |(field, _): &&(&str, Hint)| field.split_once('.') == Some((step.owner, step.name));
            self.hints.iter().filter(applies).map(|(_, hint)| *hint)
        })
    }

    /// The next number, plus `base`.
    fn number(&mut self, base: u8) -> u8 {
        self.counter = self.counter % 100 + 1;
        let hinted = self.hints().find_map(|hint| if let Hint::Number(n) = hint { Some(n) } else { None });
        hinted.unwrap_or(base + self.counter)
    }

    fn text(&self) -> &'static str {
        let hinted =
            self.hints().find_map(|hint| if let Hint::Text(text) = hint { Some(text) } else { None });
        hinted.unwrap_or(self.path.last().map_or("text", |step| step.name))
    }

    /// Items in a list, map or option. There are none once a type has recursed.
    fn items(&self) -> usize {
        let recursed = self.path.split_last().is_some_and(|(last, before)| before.contains(last));
        usize::from(!recursed)
    }

    /// Chooses a variant, and plans values for the others if the enum is new.
    fn choose(&mut self, enum_name: &'static str, variants: &'static [&'static str]) -> u32 {
        let is_fixed = self.hints().any(|hint| matches!(hint, Hint::FirstVariant));
        if !is_fixed && self.explored.insert(enum_name) {
            let prefix: String = self.path.iter().flat_map(|step| [step.name, "."]).collect();
            for (index, variant) in (0..).zip(variants) {
                let name = format!("{prefix}{variant}");
                if index > 0 {
                    self.plans.push_back((name, [&self.chosen[..], &[index]].concat()));
                } else if prefix.is_empty() && self.chosen.is_empty() {
                    self.name = name;
                }
            }
        }

        let index = self.plan.get(self.chosen.len()).copied().unwrap_or(0);
        self.chosen.push(index);
        index
    }

    fn enter(&mut self, step: Step) -> Result<(), Error> {
        self.path.push(step);
        if self.path.len() > DEPTH_MAX { Err(Error::custom("the type nests without end")) } else { Ok(()) }
    }
}

/// Wide integers start at 128, where a varint takes two bytes.
macro_rules! integers {
    ($($method:ident $visit:ident $type:ident $base:literal,)*) => {$(
        fn $method<V: Visitor<'static>>(self, visitor: V) -> Result<V::Value, Error> {
            visitor.$visit(self.number($base) as $type)
        }
    )*};
}

macro_rules! others {
    ($($method:ident($($argument:ident: $type:ty),*) |$this:pat_param, $visitor:pat_param| $body:expr,)*) => {$(
        fn $method<V: Visitor<'static>>(self, $($argument: $type,)* $visitor: V) -> Result<V::Value, Error> {
            let $this = self;
            $body
        }
    )*};
}

impl de::Deserializer<'static> for &mut Generator {
    type Error = Error;

    integers! {
        deserialize_i8 visit_i8 i8 0,
        deserialize_i16 visit_i16 i16 127,
        deserialize_i32 visit_i32 i32 127,
        deserialize_i64 visit_i64 i64 127,
        deserialize_i128 visit_i128 i128 127,
        deserialize_u8 visit_u8 u8 0,
        deserialize_u16 visit_u16 u16 127,
        deserialize_u32 visit_u32 u32 127,
        deserialize_u64 visit_u64 u64 127,
        deserialize_u128 visit_u128 u128 127,
    }

    others! {
        deserialize_bool() |this, visitor| visitor.visit_bool(this.number(0) % 2 == 1),
        deserialize_f32() |this, visitor| visitor.visit_f32(f32::from(this.number(0)) + 0.5),
        deserialize_f64() |this, visitor| visitor.visit_f64(f64::from(this.number(0)) + 0.5),
        deserialize_char() |_, visitor| visitor.visit_char('c'),
        deserialize_str() |this, visitor| visitor.visit_borrowed_str(this.text()),
        deserialize_string() |this, visitor| visitor.visit_borrowed_str(this.text()),
        deserialize_bytes() |_, visitor| visitor.visit_borrowed_bytes(BYTES),
        deserialize_byte_buf() |_, visitor| visitor.visit_borrowed_bytes(BYTES),
        deserialize_unit() |_, visitor| visitor.visit_unit(),
        deserialize_option() |this, visitor| match this.items() {
            0 => visitor.visit_none(),
            _ => visitor.visit_some(this),
        },
        deserialize_seq() |this, visitor| visitor.visit_seq(Items { left: this.items(), generator: this }),
        deserialize_map() |this, visitor| visitor.visit_map(Items { left: this.items(), generator: this }),
        deserialize_tuple(left: usize) |generator, visitor| visitor.visit_seq(Items { left, generator }),
        deserialize_any() |_, _| Err(Error::custom(SELF_DESCRIBING)),
        deserialize_identifier() |_, _| Err(Error::custom(SELF_DESCRIBING)),
        deserialize_ignored_any() |_, _| Err(Error::custom(SELF_DESCRIBING)),
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_unit_struct<V: Visitor<'static>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        self.types.insert(type_name::<V::Value>());
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'static>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        self.types.insert(type_name::<V::Value>());
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple_struct<V: Visitor<'static>>(
        self,
        _: &str,
        left: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.types.insert(type_name::<V::Value>());
        visitor.visit_seq(Items { left, generator: self })
    }

    fn deserialize_struct<V: Visitor<'static>>(
        self,
        owner: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.types.insert(type_name::<V::Value>());
        visitor.visit_seq(Fields { generator: self, owner, names: fields.iter() })
    }

    fn deserialize_enum<V: Visitor<'static>>(
        self,
        owner: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.types.insert(type_name::<V::Value>());
        let index = self.choose(type_name::<V::Value>(), variants);
        let name = variants.get(index as usize).ok_or_else(|| Error::custom("the enum has no variants"))?;
        self.enter(Step { owner, name })?;
        let value = visitor.visit_enum(Variant { generator: &mut *self, index, name })?;
        self.path.pop();
        Ok(value)
    }
}

const SELF_DESCRIBING: &str = "the type needs a self-describing format, which postcard is not";

/// The items of a list, tuple or map.
struct Items<'a> {
    generator: &'a mut Generator,
    left: usize,
}

impl de::SeqAccess<'static> for Items<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'static>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        seed.deserialize(&mut *self.generator).map(Some)
    }
}

impl de::MapAccess<'static> for Items<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'static>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<S: DeserializeSeed<'static>>(&mut self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(&mut *self.generator)
    }
}

struct Fields<'a> {
    generator: &'a mut Generator,
    owner: &'static str,
    names: std::slice::Iter<'static, &'static str>,
}

impl de::SeqAccess<'static> for Fields<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'static>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        let Some(name) = self.names.next() else { return Ok(None) };
        self.generator.enter(Step { owner: self.owner, name })?;
        let value = seed.deserialize(&mut *self.generator)?;
        self.generator.path.pop();
        Ok(Some(value))
    }
}

struct Variant<'a> {
    generator: &'a mut Generator,
    index: u32,
    name: &'static str,
}

impl de::EnumAccess<'static> for Variant<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'static>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((seed.deserialize(U32Deserializer::<Error>::new(self.index))?, self))
    }
}

impl de::VariantAccess<'static> for Variant<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'static>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self.generator)
    }

    fn tuple_variant<V: Visitor<'static>>(self, left: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Items { generator: self.generator, left })
    }

    fn struct_variant<V: Visitor<'static>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Fields { generator: self.generator, owner: self.name, names: fields.iter() })
    }
}
