//! `spec.tracing`: OpenTelemetry traces of the replicas.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use planner::Desired;
use serde::{Deserialize, Serialize};

const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const SAMPLE_RATIO: &str = "OTEL_TRACES_SAMPLER_ARG";

const ENDPOINT_LEN_MAX: usize = 2_000;

/// OpenTelemetry traces of sampled commands.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Tracing {
    /// Base URL of a collector that accepts OTLP over HTTP, for example `http://collector.monitoring:4318`. Replicas
    /// append `/v1/traces`. Default: no traces.
    #[cfg_attr(
        feature = "kube",
        schemars(with = "Option<String>", length(max = 2000), regex(pattern = "^https?://[!-~]+$"))
    )]
    pub endpoint: Option<Endpoint>,
    /// Share of commands that are traced, from 0 to 1. Default: 0.01.
    #[cfg_attr(feature = "kube", schemars(with = "Option<f64>", range(min = 0, max = 1)))]
    pub sample_ratio: Option<SampleRatio>,
}

/// An http or https URL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Endpoint(String);

impl TryFrom<String> for Endpoint {
    type Error = String;

    fn try_from(url: String) -> Result<Self, String> {
        let rest = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://")).unwrap_or_default();
        if rest.is_empty() || url.len() > ENDPOINT_LEN_MAX || !rest.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!(
                "expected an http or https URL of at most {ENDPOINT_LEN_MAX} characters, such as http://collector:4318"
            ));
        }
        Ok(Self(url))
    }
}

/// A number from 0 to 1.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "f64")]
pub struct SampleRatio(f64);

// It is never NaN.
impl Eq for SampleRatio {}

impl TryFrom<f64> for SampleRatio {
    type Error = &'static str;

    fn try_from(ratio: f64) -> Result<Self, &'static str> {
        (0.0..=1.0).contains(&ratio).then_some(Self(ratio)).ok_or("expected a number from 0 to 1")
    }
}

impl Tracing {
    /// Sets the fields that have a value.
    pub(crate) fn apply(self, desired: &mut Desired) {
        desired.environment.set(ENDPOINT, self.endpoint.map(|endpoint| endpoint.0));
        desired.environment.set(SAMPLE_RATIO, self.sample_ratio.map(|ratio| ratio.0));
    }
}

impl From<&Desired> for Tracing {
    fn from(desired: &Desired) -> Self {
        Self {
            endpoint: desired.environment.get(ENDPOINT).map(Endpoint),
            sample_ratio: desired.environment.get(SAMPLE_RATIO).map(SampleRatio),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_fields_become_the_standard_variables() {
        let tracing: Tracing = serde_saphyr::from_str("{ endpoint: 'http://[::1]:4318', sampleRatio: 1 }").unwrap();
        let mut desired = Desired::default_of("local".parse().unwrap());
        tracing.clone().apply(&mut desired);
        let variables: Vec<_> = desired.environment.variables().collect();
        assert_eq!(variables, [(ENDPOINT, "http://[::1]:4318"), (SAMPLE_RATIO, "1")]);
        assert_eq!(Tracing::from(&desired), tracing);
        assert_eq!(serde_json::from_value::<Tracing>(json!(tracing)).unwrap(), tracing);
    }

    #[test]
    fn unusable_values_are_refused() {
        for (spec, expected) in [
            (json!({"endpoint": "collector:4317"}), "http or https URL"),
            (json!({"endpoint": "http://a b"}), "http or https URL"),
            (json!({"sampleRatio": 50}), "from 0 to 1"),
        ] {
            assert!(serde_json::from_value::<Tracing>(spec).unwrap_err().to_string().contains(expected));
        }
    }
}
