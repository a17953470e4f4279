//! `POST /drain/RATE`, by which a pod's `preStop` hook drains its replica before shutdown. It responds when the drain
//! is complete.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::sync::Arc;

use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode, header};
use axum::routing::post;
use axum::{Extension, Router};
use cell_admin::tls::Mode;
use cell_gateway::Gateway;
use cell_raft::Replica;

use super::http::EvictionProtection;
use crate::common::health::Health;
use crate::process::os::peer_security::PeerSecurity;
use crate::process::stop;

/// A replica's process, or a gateway without storage.
#[derive(Clone)]
pub(crate) struct Drainable {
    pub(crate) health: Arc<dyn Health>,
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) replica: Option<Replica>,
}

/// Only for callers that present the cluster's token. This port has no TLS, so while TLS is required they must also be
/// in the pod.
pub(crate) fn route(process: Drainable, security: PeerSecurity) -> Router {
    let drain = move |Path(rate): Path<NonZeroU32>,
                      Extension(protection): Extension<EvictionProtection>,
                      Extension(from): Extension<SocketAddr>,
                      headers: HeaderMap| async move {
        if security.tls().mode() == Mode::Require && !from.ip().to_canonical().is_loopback() {
            return (
                StatusCode::FORBIDDEN,
                "while mutual TLS is required, only a loopback address may drain a replica\n",
            );
        }
        if !headers
            .get(header::AUTHORIZATION)
            .is_some_and(|presented| security.admin_token().matches(presented.as_bytes()))
        {
            return (StatusCode::UNAUTHORIZED, "the cluster's peer token is required\n");
        }
        protection.enable();
        stop::drain(&*process.health, &process.gateway, process.replica.as_ref(), rate).await;
        (StatusCode::OK, "drained\n")
    };
    Router::new().route("/drain/{rate}", post(drain))
}
