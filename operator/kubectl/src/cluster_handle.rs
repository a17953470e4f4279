//! Selects the `ChatCluster` for a command, and reads the objects that belong to it.

use std::time::Duration;

use anyhow::{Context, bail};
use cell_types::CellName;
use crds::range_move::RangeMoveObject;
use crds::{ChatCellObject, ChatClusterObject};
use kube::api::{ApiResource, DynamicObject, ListParams, Patch, PatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, Config, ResourceExt};
use serde_json::Value;

use crate::cli::ClusterArgs;

/// The label that names the `ChatCluster` to which an object belongs.
pub(crate) const CLUSTER_LABEL: &str = "chatcells.dev/cluster";

/// Without a read timeout, a request to an API server whose machine is down would hang forever. A connection's earlier
/// idle time counts too, which is up to 90 s in hyper's pool.
const READ_TIMEOUT: Duration = Duration::from_secs(130);

/// The namespace has no such `ChatCluster`.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct NoCluster(String);

/// The name of one `ChatCluster`, and a client for its API server.
pub(crate) struct ClusterHandle {
    pub(crate) client: Client,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl ClusterHandle {
    pub(crate) async fn find(args: &ClusterArgs) -> anyhow::Result<Self> {
        let mut config = config(args).await?;
        config.read_timeout = Some(READ_TIMEOUT);
        let namespace = args.namespace.clone().unwrap_or_else(|| config.default_namespace.clone());
        let client = Client::try_from(config).context("invalid kubeconfig")?;
        let clusters: Api<ChatClusterObject> = Api::namespaced(client.clone(), &namespace);
        let name = match &args.cluster {
            Some(name) => name.clone(),
            None => only_cluster(&clusters, &namespace).await?,
        };
        Ok(Self { client, namespace, name })
    }

    pub(crate) fn api<K>(&self) -> Api<K>
    where
        K: kube::Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Selects the objects that belong to the cluster.
    pub(crate) fn selector(&self) -> ListParams {
        ListParams::default().labels(&format!("{CLUSTER_LABEL}={}", self.name))
    }

    /// Reads the `ChatCluster` with only those fields of its spec that the commands use. The others may be from a later
    /// version, or invalid.
    pub(crate) async fn cluster(&self) -> anyhow::Result<ChatClusterObject> {
        let mut object = self.raw_cluster().await?;
        if let Some(spec) = object.data["spec"].as_object_mut() {
            spec.retain(|field, _| ["cells", "hibernate", "offline", "paused"].contains(&field.as_str()));
        }
        object.try_parse().context("failed to read the ChatCluster")
    }

    /// Applies a merge patch to the `ChatCluster`.
    pub(crate) async fn patch_cluster(&self, patch: Value) -> kube::Result<()> {
        self.clusters().patch(&self.name, &PatchParams::default(), &Patch::Merge(patch)).await.map(drop)
    }

    fn clusters(&self) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), &self.namespace, &ApiResource::erase::<ChatClusterObject>(&()))
    }

    pub(crate) async fn raw_cluster(&self) -> anyhow::Result<DynamicObject> {
        let object = self.clusters().get_opt(&self.name).await.context("failed to read the ChatCluster")?;
        Ok(object
            .ok_or_else(|| NoCluster(format!("ChatCluster {} not found in namespace {}", self.name, self.namespace)))?)
    }

    /// The cluster's cells in numeric order: c2 before c10.
    pub(crate) async fn cells(&self) -> anyhow::Result<Vec<ChatCellObject>> {
        let cells = self.api::<ChatCellObject>().list(&self.selector()).await;
        let mut cells = cells.context("failed to list ChatCells (is the CRD installed?)")?.items;
        cells.sort_by_key(|cell| (cell.spec.cell.len(), cell.spec.cell.clone()));
        Ok(cells)
    }

    pub(crate) async fn cell(&self, name: &CellName) -> anyhow::Result<ChatCellObject> {
        let mut cells = self.cells().await?;
        let known: Vec<String> = cells.iter().map(|cell| cell.spec.cell.clone()).collect();
        let index = known.iter().position(|known| known == name.as_str());
        let index =
            index.with_context(|| format!("{} has no cell {name}; its cells are {}", self.name, known.join(", ")))?;
        Ok(cells.swap_remove(index))
    }

    pub(crate) async fn moves(&self) -> anyhow::Result<Vec<RangeMoveObject>> {
        let moves = self.api::<RangeMoveObject>().list(&ListParams::default()).await;
        let moves = moves.context("failed to list RangeMoves")?.items.into_iter();
        Ok(moves.filter(|range_move| range_move.spec.cluster == self.name).collect())
    }
}

/// Loads the configuration as kubectl does: from the kubeconfig, or else from the pod's service account.
async fn config(args: &ClusterArgs) -> anyhow::Result<Config> {
    let options = KubeConfigOptions { context: args.context.clone(), ..KubeConfigOptions::default() };
    match Kubeconfig::read() {
        Ok(file) => Config::from_custom_kubeconfig(file, &options).await.context("invalid kubeconfig"),
        Err(error) if args.context.is_none() => Config::incluster()
            .with_context(|| format!("found neither a kubeconfig ({error}) nor an in-cluster configuration")),
        Err(error) => Err(error).context("failed to read the kubeconfig"),
    }
}

async fn only_cluster(clusters: &Api<ChatClusterObject>, namespace: &str) -> anyhow::Result<String> {
    let listed = clusters.list_metadata(&ListParams::default()).await;
    let names: Vec<String> =
        listed.context("failed to list ChatClusters")?.items.iter().map(ResourceExt::name_any).collect();
    match names.as_slice() {
        [name] => Ok(name.clone()),
        [] => {
            bail!(NoCluster(format!("no ChatCluster found in namespace {namespace}; choose another namespace with -n")))
        }
        names => bail!("namespace {namespace} has several ChatClusters; choose one with -c: {}", names.join(", ")),
    }
}
