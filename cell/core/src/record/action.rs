//! Declares the arguments of an action.

/// Declares a struct with required fields, and after a semicolon optional ones with their tags ([`cell_types::tagged`]). Its `new`
/// takes the required fields, so that a new optional one changes no caller.
macro_rules! action {
    (
        $(#[$meta:meta])*
        pub struct $name:ident {
            $($(#[$doc:meta])* $required:ident: $type:ty),*;
            $($(#[$optional_doc:meta])* $tag:literal $optional:ident: $optional_type:ty,)*
        }
    ) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $name {
            $($(#[$doc])* pub $required: $type,)*
            $($(#[$optional_doc])* pub $optional: $optional_type,)*
        }

        impl $name {
            pub fn new($($required: $type),*) -> Self {
                Self { $($required,)* $($optional: Default::default(),)* }
            }
        }

        cell_types::tagged!($name { $($required),*; $($tag $optional),* });
    };
}
pub(crate) use action;
