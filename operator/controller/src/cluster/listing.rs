//! All objects of one kind in a namespace, page by page.

use kube::api::ListParams;
use kube::{Api, Client};

/// Objects of one answer. A cluster of thousands of cells has tens of thousands, and a whole pod takes a hundred times what is kept
/// of it.
const PAGE: u32 = 500;

/// None if the API server has no such kind: Helm does not add new ones to an older installation, and chat goes on without.
pub(super) async fn list_known<K: Listed>(
    client: &Client,
    namespace: &str,
    which: &ListParams,
) -> kube::Result<Option<Vec<K>>> {
    match list(client, namespace, which, whole).await {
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

/// Page by page; of each object `cut` takes away what nobody asks for.
pub(super) async fn list<K: Listed>(
    client: &Client,
    namespace: &str,
    which: &ListParams,
    cut: fn(&mut K),
) -> kube::Result<Vec<K>> {
    let (api, mut which, mut all) =
        (Api::<K>::namespaced(client.clone(), namespace), which.clone().limit(PAGE), vec![]);
    loop {
        let page = api.list(&which).await?;
        all.extend(page.items.into_iter().map(|mut item| {
            // Who set which field is long.
            item.meta_mut().managed_fields = None;
            cut(&mut item);
            item
        }));
        match page.metadata.continue_.filter(|next| !next.is_empty()) {
            Some(next) => which = which.continue_token(&next),
            None => return Ok(all),
        }
    }
}

pub(super) fn whole<K>(_: &mut K) {}
