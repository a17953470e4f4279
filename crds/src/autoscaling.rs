//! `spec.autoscaling` and `status.autoscaling`: the number of cells follows the load.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

#[cfg(feature = "kube")]
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use planner::autoscale::{self, Error, Fields, Target};
use serde::{Deserialize, Serialize};

/// Why both command-line tools refuse to scale.
pub const SCALE_REFUSAL: &str = "spec.autoscaling is set, so the number of cells follows the load and spec.cells is only the \
     initial number; change spec.autoscaling.minCells or maxCells, or turn autoscaling off";

/// Bounds and timing of the autoscaler.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(
    feature = "kube",
    x_kube(
        validation = Rule::new("has(self.maxCells)").message("autoscaling.maxCells is required"),
        validation = Rule::new("!has(self.minCells) || !has(self.maxCells) || self.minCells <= self.maxCells")
            .message("autoscaling.minCells must not exceed autoscaling.maxCells")
    )
)]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Autoscaling {
    /// Smallest number of cells, from 1 to `maxCells`. A new value applies at once. Default: 1.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 10000)))]
    pub min_cells: Option<u32>,
    /// Largest number of cells, from 1 to 10000. A new value applies at once. Required.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 10000)))]
    pub max_cells: Option<u32>,
    /// Fraction of the cells' capacity above which cells are added, from 0.01 to 1. Cells are removed only if the
    /// remaining ones stay below nine tenths of it. Default: 0.8.
    #[cfg_attr(feature = "kube", schemars(with = "Option<f64>", range(min = 0.01, max = 1)))]
    pub target: Option<Target>,
    /// Time in seconds (0 to 2592000) for which the load must exceed the target before cells are added. Default: 300.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 0, max = 2_592_000)))]
    pub scale_up_after_s: Option<u32>,
    /// Time in seconds (0 to 2592000) for which the load must fit into fewer cells before cells are removed.
    /// Default: 86400 (one day).
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 0, max = 2_592_000)))]
    pub scale_down_after_s: Option<u32>,
}

impl Autoscaling {
    /// The earlier settings, changed by the fields that have a value. None if neither has any.
    pub(crate) fn over(self, earlier: Option<autoscale::Autoscaling>) -> Result<Option<autoscale::Autoscaling>, Error> {
        let earlier = earlier.map(Fields::from).unwrap_or_default();
        let fields = Fields {
            min_cells: self.min_cells.or(earlier.min_cells),
            max_cells: self.max_cells.or(earlier.max_cells),
            target: self.target.or(earlier.target),
            scale_up_after_s: self.scale_up_after_s.or(earlier.scale_up_after_s),
            scale_down_after_s: self.scale_down_after_s.or(earlier.scale_down_after_s),
        };
        (fields != Fields::default()).then(|| fields.try_into()).transpose()
    }
}

impl From<autoscale::Autoscaling> for Autoscaling {
    fn from(settings: autoscale::Autoscaling) -> Self {
        let Fields { min_cells, max_cells, target, scale_up_after_s, scale_down_after_s } = settings.into();
        Self { min_cells, max_cells, target, scale_up_after_s, scale_down_after_s }
    }
}

/// Refuses to turn autoscaling off if that would shrink the cluster to a `spec.cells` that the same change does not set.
#[cfg(feature = "kube")]
pub(crate) fn removal_rule() -> kube::core::Rule {
    kube::core::Rule::new(
        "has(self.spec.autoscaling) || !has(oldSelf.spec.autoscaling) \
         || !has(oldSelf.status) || !has(oldSelf.status.autoscaling) || !has(self.spec.cells) || !has(oldSelf.spec.cells) \
         || self.spec.cells != oldSelf.spec.cells || self.spec.cells >= oldSelf.status.autoscaling.desiredCells",
    )
    .field_path(".spec.cells")
    .message(
        "removing spec.autoscaling would shrink the cluster to its initial size; set spec.cells to the number of cells \
         to keep (see status.cells) in the same change",
    )
}

/// State of the autoscaler. The operator continues from it after a restart. Absent unless `spec.autoscaling` is set.
#[cfg(feature = "kube")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AutoscalingStatus {
    /// Number of cells that the autoscaler has chosen. It takes the place of `spec.cells`.
    #[schemars(with = "i32")]
    pub desired_cells: u32,
    /// Highest number of cells that the load has called for since `pendingSince`. Absent unless a step is pending.
    #[schemars(with = "Option<i32>")]
    pub pending_cells: Option<u32>,
    /// Start of the waiting period of the pending step.
    pub pending_since: Option<Time>,
    /// What the autoscaler is doing or waiting for.
    pub message: String,
}

#[cfg(test)]
mod tests {
    use planner::Desired;

    use crate::chat_cluster::Spec;
    use crate::from_yaml;

    fn apply(spec: &str, earlier: &Desired) -> Result<Desired, String> {
        let text =
            format!("apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: {{ name: a }}\nspec: {spec}");
        from_yaml(&text).map_err(|error| error.to_string())?.over(earlier).map_err(|error| error.to_string())
    }

    fn new(spec: &str) -> Result<Desired, String> {
        apply(spec, &Desired::default_of("a".parse().unwrap()))
    }

    #[test]
    fn only_the_maximum_is_required() {
        let full = "{ minCells: 1, maxCells: 4, target: 0.8, scaleUpAfterS: 300, scaleDownAfterS: 86400 }";
        assert_eq!(
            new("{ autoscaling: { maxCells: 4 } }").unwrap(),
            new(&format!("{{ autoscaling: {full} }}")).unwrap()
        );
    }

    #[test]
    fn an_invalid_field_is_refused_by_name() {
        for (fields, name) in [
            ("minCells: 2", "maxCells is required"),
            ("maxCells: 0", "maxCells is 0"),
            ("maxCells: 10001", "maxCells is 10001"),
            ("maxCells: 4, minCells: 0", "minCells is 0"),
            ("maxCells: 4, minCells: 5", "minCells (5) must not exceed"),
            ("maxCells: 4, target: 80", "target"),
            ("maxCells: 4, target: 0", "target"),
            ("maxCells: 4, target: .nan", "target"),
            ("maxCells: 4, scaleUpAfterS: -1", "scaleUpAfterS"),
            ("maxCells: 4, scaleDownAfterS: 2592001", "scaleDownAfterS"),
            ("maxCells: 4, maxReplicas: 4", "maxReplicas"),
        ] {
            let error = new(&format!("{{ autoscaling: {{ {fields} }} }}")).unwrap_err();
            assert!(error.contains("spec.autoscaling") && error.contains(name), "{fields}: {error}");
        }
    }

    #[test]
    fn the_chosen_number_never_reaches_the_spec() {
        let mut desired = new("{ cells: 2, autoscaling: { maxCells: 8 } }").unwrap();
        desired.set_autoscaled_cells(5);
        assert_eq!((desired.cells(), Spec::from(&desired).cells), (5, Some(2)));
    }

    #[test]
    fn a_local_cluster_keeps_omitted_fields_until_the_group_is_reset() {
        let earlier = new("{ autoscaling: { maxCells: 4, target: 0.5 } }").unwrap();
        let changed = apply("{ autoscaling: { minCells: 2 } }", &earlier);
        assert_eq!(changed, new("{ autoscaling: { minCells: 2, maxCells: 4, target: 0.5 } }"));
        for reset in ["{ autoscaling: null }", "{ autoscaling: {} }"] {
            assert_eq!(apply(reset, &earlier).unwrap().autoscaling, None);
        }
    }
}
