//! The macro behind the table of operations. Every function that it generates has one arm for each operation.

/// Each entry is `Variant = "t" { field: Type = codec, ... } => { order, route, weight }`. The last two may use the fields, which are
/// references. An operation that is newer than `Level::OLDEST` also states its `level`.
macro_rules! operations {
    ($(
        $(#[$doc:meta])*
        $variant:ident = $name:literal  $(or $other_name:literal if $is_other:expr,)?
        $({ $($(#[$field_doc:meta])* $field:ident: $type:ty = $codec:expr),+ $(,)? })?
        $(($only:ident: $only_type:ty = $only_codec:expr))?
        => { order: $order:ident, route: $route:expr, weight: $weight:expr$(, level: $level:expr)? }
    )+) => {
        /// A command; gets exactly one answer with its `id`.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Command {
            $($(#[$doc])* $variant $({ $($(#[$field_doc])* $field: $type),+ })? $(($only_type))?,)+
        }

        /// The kind of a [`Command`].
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Operation {
            $($variant,)+
        }

        impl Operation {
            /// In the order of their discriminants.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// Its label in metrics, which is its `t`.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)+ }
            }

            pub const fn order(self) -> Order {
                match self { $(Self::$variant => Order::$order,)+ }
            }

            #[expect(unreachable_patterns, reason = "two operations share the name `read`, and their fields decide")]
            pub(crate) fn of(name: &str) -> Option<Self> {
                match name {
                    $($name $(| $other_name)?  => Some(Self::$variant),)+
                    _ => None,
                }
            }

            pub(crate) fn read(self, object: &$crate::object::Object<'_>) -> Result<Command, $crate::parse_error::Fault> {
                Ok(match self {
                    $(Self::$variant => Command::$variant
                        $({ $($field: $codec.read(object)?),+ })? $(($only_codec.read(object)?))?,)+
                })
            }
        }

        #[allow(unused_variables, reason = "each declaration uses only some of its fields")]
        impl Command {
            pub const fn operation(&self) -> Operation {
                match self { $(Self::$variant { .. } => Operation::$variant,)+ }
            }

            pub fn route(&self) -> Route<'_> {
                match self { $(Self::$variant $({ $($field),+ })? $(($only))? => $route,)+ }
            }

            /// How many commands it counts as against a user's rate limit.
            pub fn weight(&self) -> u64 {
                match self { $(Self::$variant $({ $($field),+ })? $(($only))? => $weight,)+ }
            }

            /// The feature level that it needs.
            pub fn level(&self) -> Level {
                match self { $(Self::$variant $({ $($field),+ })? $(($only))? => [$($level,)? Level::OLDEST][0],)+ }
            }

            pub(crate) fn name(&self) -> &'static str {
                match self {
                    $(Self::$variant $({ $($field),+ })? $(($only))? => $(if $is_other { $other_name } else)? { $name })+
                }
            }

            pub(crate) fn write_fields(&self, object: &mut $crate::json::ObjectWriter<'_>) {
                match self {
                    $(Self::$variant $({ $($field),+ })? $(($only))? => {
                        $($($codec.write($field, object);)+)?
                        $($only_codec.write($only, object);)?
                    })+
                }
            }
        }
    };
}
pub(super) use operations;
