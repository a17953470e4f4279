//! The chat page that a cell serves. Its TypeScript source is in `apps/web`, whose `build.mjs` bundles the scripts into
//! `embedded/`, which is checked in so that building a cell does not need Node.js.

/// A file of the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Asset {
    /// The URL path.
    pub path: &'static str,
    pub content_type: &'static str,
    pub bytes: &'static [u8],
}

macro_rules! assets {
    ($($path:literal $file:literal $content_type:literal),* $(,)?) => {
        /// All files of the page.
        pub const ASSETS: &[Asset] = &[$(Asset {
            path: $path,
            content_type: $content_type,
            bytes: include_bytes!(concat!("../", $file)),
        }),*];
    };
}

assets! {
    "/" "page/public/index.html" "text/html; charset=utf-8",
    "/page.js" "embedded/page.js" "text/javascript; charset=utf-8",
    "/page.css" "page/public/page.css" "text/css; charset=utf-8",
    "/worker.js" "embedded/worker.js" "text/javascript; charset=utf-8",
    "/manifest.webmanifest" "page/public/manifest.webmanifest" "application/manifest+json",
    "/icon.svg" "page/public/icon.svg" "image/svg+xml",
}
