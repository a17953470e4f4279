//! The standard `OTEL_*` variables that decide whether and how much is traced. The OpenTelemetry SDK reads the others.

use std::time::Duration;

use http::Uri;
use opentelemetry::trace::TraceId;

const PROTOCOL: &str = "http/protobuf";

/// The default of the OTLP specification.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);

/// A variable with a value that cannot be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{variable} must be {expected}")]
pub(crate) struct Error {
    variable: String,
    expected: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Settings {
    /// The share of traces that is recorded, from 0 to 1.
    ratio: f64,
    /// The timeout of one request to the collector.
    pub(crate) timeout: Duration,
}

impl Settings {
    /// `None` if traces are off. `environment` returns the value of a variable.
    pub(crate) fn read(environment: impl Fn(&str) -> Option<String>, ratio: f64) -> Result<Option<Self>, Error> {
        let get = |name: &str| {
            let value = environment(name).filter(|value| !value.trim().is_empty())?;
            Some(Variable { name: name.to_owned(), value: value.trim().to_ascii_lowercase() })
        };
        let otlp = |name: &str| {
            get(&format!("OTEL_EXPORTER_OTLP_TRACES_{name}")).or_else(|| get(&format!("OTEL_EXPORTER_OTLP_{name}")))
        };
        let is_disabled = get("OTEL_SDK_DISABLED").is_some_and(|disabled| disabled.value == "true")
            || get("OTEL_TRACES_EXPORTER").is_some_and(|all| all.value.split(',').all(|one| one.trim() != "otlp"));
        let Some(endpoint) = otlp("ENDPOINT").filter(|_| !is_disabled) else { return Ok(None) };
        if !endpoint.value.parse::<Uri>().is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https"))) {
            return Err(endpoint.must_be("an http or https URL, such as http://collector:4318"));
        }
        if let Some(protocol) = otlp("PROTOCOL").filter(|protocol| protocol.value != PROTOCOL) {
            return Err(protocol.must_be("http/protobuf, which collectors accept on port 4318"));
        }
        let timeout = otlp("TIMEOUT").map_or(Ok(TIMEOUT_DEFAULT), Variable::timeout)?;
        let by_ratio = || get("OTEL_TRACES_SAMPLER_ARG").map_or(Ok(ratio), Variable::ratio);
        let ratio = match get("OTEL_TRACES_SAMPLER") {
            None => by_ratio()?,
            // Every trace begins here, so no parent has decided before.
            Some(sampler) => match sampler.value.trim_start_matches("parentbased_") {
                "always_on" => 1.0,
                "always_off" => 0.0,
                "traceidratio" => by_ratio()?,
                _ => return Err(sampler.must_be("always_on, always_off or traceidratio, optionally parentbased_")),
            },
        };
        Ok(Some(Self { ratio, timeout }))
    }

    /// Processes with the same ratio make the same decision.
    pub(crate) fn samples(&self, trace: TraceId) -> bool {
        // An `f64` holds 53 bits exactly.
        const BITS: u128 = 1 << 53;
        ((u128::from_be_bytes(trace.to_bytes()) % BITS) as f64) < self.ratio * BITS as f64
    }
}

struct Variable {
    name: String,
    value: String,
}

impl Variable {
    fn ratio(self) -> Result<f64, Error> {
        let ratio = self.value.parse().ok().filter(|ratio| (0.0..=1.0).contains(ratio));
        ratio.ok_or_else(|| self.must_be("a number from 0 to 1"))
    }

    fn timeout(self) -> Result<Duration, Error> {
        let timeout = self.value.parse().ok().filter(|ms| (1..=600_000).contains(ms)).map(Duration::from_millis);
        timeout.ok_or_else(|| self.must_be("a number of milliseconds from 1 to 600000"))
    }

    /// The value is not repeated, because a URL may contain a password.
    fn must_be(self, expected: &'static str) -> Error {
        Error { variable: self.name, expected }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::span::shared_ids;

    const ON: &str = "OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318";

    fn read(variables: &str) -> Result<Option<Settings>, Error> {
        let all: Vec<_> = variables.split(' ').filter_map(|variable| variable.split_once('=')).collect();
        Settings::read(|name| all.iter().rfind(|(one, _)| *one == name).map(|(_, value)| value.to_string()), 0.01)
    }

    #[test]
    fn traces_are_off_without_a_collector_and_when_they_are_disabled() {
        assert_eq!(read("OTEL_TRACES_SAMPLER=nonsense"), Ok(None));
        for variable in ["OTEL_EXPORTER_OTLP_ENDPOINT=", "OTEL_SDK_DISABLED=TRUE", "OTEL_TRACES_EXPORTER=none"] {
            assert_eq!(read(&format!("{ON} {variable}")), Ok(None), "{variable}");
        }
    }

    #[test]
    fn the_sampler_sets_the_ratio() {
        for (variables, ratio) in [
            ("", 0.01),
            ("OTEL_TRACES_SAMPLER_ARG=0.5", 0.5),
            ("OTEL_TRACES_SAMPLER=parentbased_traceidratio OTEL_TRACES_SAMPLER_ARG=1e-3", 0.001),
            ("OTEL_TRACES_SAMPLER=always_on OTEL_TRACES_SAMPLER_ARG=0.5", 1.0),
            ("OTEL_TRACES_SAMPLER=parentbased_always_off", 0.0),
        ] {
            assert_eq!(read(&format!("{ON} {variables}")), Ok(Some(Settings { ratio, timeout: TIMEOUT_DEFAULT })));
        }
    }

    #[test]
    fn the_variables_for_traces_take_precedence() {
        let variables = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=https://[::1]/v1/traces OTEL_EXPORTER_OTLP_PROTOCOL=grpc \
            OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=http/protobuf OTEL_EXPORTER_OTLP_TRACES_TIMEOUT=250";
        assert_eq!(read(variables).unwrap().unwrap().timeout, Duration::from_millis(250));
    }

    #[test]
    fn an_unusable_variable_is_named() {
        for (name, value) in [
            ("OTEL_EXPORTER_OTLP_ENDPOINT", "localhost:4317"),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"),
            ("OTEL_EXPORTER_OTLP_TIMEOUT", "10s"),
            ("OTEL_TRACES_SAMPLER", "xray"),
            ("OTEL_TRACES_SAMPLER_ARG", "50"),
            ("OTEL_TRACES_SAMPLER_ARG", "NaN"),
        ] {
            assert_eq!(read(&format!("{ON} {name}={value}")).unwrap_err().variable, name);
        }
    }

    #[test]
    fn consecutive_keys_are_sampled_at_the_ratio() {
        let sampled = |ratio| {
            let settings = Settings { ratio, timeout: TIMEOUT_DEFAULT };
            (0..10_000).filter(|key| settings.samples(shared_ids(*key).trace)).count()
        };
        assert_eq!((sampled(0.0), sampled(1.0)), (0, 10_000));
        assert!((900..1_100).contains(&sampled(0.1)), "{}", sampled(0.1));
    }
}
