//! Lists all objects of one kind in a namespace, page by page.

use kube::api::ListParams;
use kube::{Api, Client};

/// The page size. A cluster of thousands of cells has tens of thousands of objects, and a whole pod takes a hundred
/// times the memory of the part that is kept.
const PAGE: u32 = 500;

/// None if the API server does not have this kind. Helm adds no new CRDs to an older installation, and the cluster
/// works without them.
pub(in crate::cluster) async fn list_if_installed<K: Listed>(
    client: &Client,
    namespace: &str,
    params: &ListParams,
) -> kube::Result<Option<Vec<K>>> {
    match list(client, namespace, params, whole).await {
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(None),
        listed => listed.map(Some),
    }
}

/// A kind of object that lives in a namespace.
pub(crate) trait Listed:
    kube::Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>
    + Clone
    + std::fmt::Debug
    + serde::de::DeserializeOwned
{
}

impl<K> Listed for K where
    K: kube::Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>
        + Clone
        + std::fmt::Debug
        + serde::de::DeserializeOwned
{
}

/// Lists page by page. `trim` removes the unneeded parts of each object.
pub(in crate::cluster) async fn list<K: Listed>(
    client: &Client,
    namespace: &str,
    params: &ListParams,
    trim: fn(&mut K),
) -> kube::Result<Vec<K>> {
    let (api, mut params, mut all) =
        (Api::<K>::namespaced(client.clone(), namespace), params.clone().limit(PAGE), vec![]);
    loop {
        let page = api.list(&params).await?;
        all.extend(page.items.into_iter().map(|mut item| {
            // The managed fields are large.
            item.meta_mut().managed_fields = None;
            trim(&mut item);
            item
        }));
        match page.metadata.continue_.filter(|next| !next.is_empty()) {
            Some(next) => params = params.continue_token(&next),
            None => return Ok(all),
        }
    }
}

pub(in crate::cluster) fn whole<K>(_: &mut K) {}
