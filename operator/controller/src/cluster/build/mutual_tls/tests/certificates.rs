//! The operator's own certificates, and what it accepts in a cert-manager Secret.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, Issuer, KeyPair};

use super::super::decide::{Authority, Certificate, DAY_S};
use super::super::files::external;

const NAME: &str = "peers.demo.chat.svc";
const NOW_S: u64 = 1_800_000_000;

fn secret(entries: &[(&str, &str)]) -> Secret {
    let data = entries.iter().map(|(name, text)| ((*name).to_owned(), ByteString(text.as_bytes().to_vec())));
    Secret { data: Some(data.collect()), ..Secret::default() }
}

fn defect(chain: &str, key: &str, ca: &str, now_s: u64) -> String {
    external(Some(&secret(&[("tls.crt", chain), ("tls.key", key), ("ca.crt", ca)])), NAME, now_s).err().unwrap()
}

#[test]
fn the_issuer_is_identified_in_a_bundle_with_comments_and_other_cas() {
    let cas = [(); 3].map(|()| Authority::create(NOW_S, None).unwrap());
    let bundle: String = cas.iter().map(|ca| format!("# a CA\r\n{}", ca.certificate)).collect();
    for ca in &cas {
        let issued = ca.issue(NAME, NOW_S).unwrap();
        let secret = secret(&[("tls.crt", &issued.chain), ("tls.key", &issued.key), ("ca.crt", &bundle)]);
        let read = external(Some(&secret), NAME, NOW_S).unwrap();
        assert!(read.certificate == issued && read.trusted.len() == 3);
    }
}

#[test]
fn an_unusable_secret_is_refused_with_its_cause() {
    let [ca, other] = [(); 2].map(|()| Authority::create(NOW_S, None).unwrap());
    let Certificate { chain, key, .. } = ca.issue(NAME, NOW_S).unwrap();
    let neighbor = ca.issue("peers.other.chat.svc", NOW_S).unwrap();
    let many: String = (0..16).map(|_| Authority::create(NOW_S, None).unwrap().certificate).collect();
    for (defect, cause) in [
        (external(None, NAME, NOW_S).err().unwrap(), "does not exist"),
        (defect(&chain, &key, "", NOW_S), "no PEM text in ca.crt"),
        (defect(&chain, &key, "junk", NOW_S), "in ca.crt, but has 0"),
        (defect(&chain, &key, &many, NOW_S), "in ca.crt, but has 16"),
        (defect(&chain.repeat(100), &key, &ca.certificate, NOW_S), "tls.crt of more than"),
        (defect("junk", &key, &ca.certificate, NOW_S), ": tls.crt is invalid"),
        (defect(&chain, &neighbor.key, &ca.certificate, NOW_S), ": tls.key must be"),
        (defect(&neighbor.chain, &neighbor.key, &ca.certificate, NOW_S), NAME),
        (defect(&chain, &key, &other.certificate, NOW_S), "verification against ca.crt"),
        (defect(&chain, &key, &ca.certificate, NOW_S + 91 * DAY_S), "expired"),
        (defect(&chain, &key, &ca.certificate, NOW_S - DAY_S), "not valid yet"),
    ] {
        assert!(defect.contains(cause), "{cause}: {defect}");
    }
}

#[test]
fn a_certificate_for_servers_only_is_refused() {
    let (ca_key, key, ca) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap(), CertificateParams::default());
    let bundle = ca.self_signed(&ca_key).unwrap().pem();
    let mut params = CertificateParams::new([NAME.to_owned()]).unwrap();
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let chain = params.signed_by(&key, &Issuer::new(ca, ca_key)).unwrap().pem();
    let defect = defect(&chain, &key.serialize_pem(), &bundle, NOW_S);
    assert!(defect.contains("client authentication"), "{defect}");
}

#[test]
fn a_ca_is_read_as_it_was_written_but_not_with_another_key() {
    let [ca, other] = [(); 2].map(|()| Authority::create(NOW_S, Some("first".into())).unwrap());
    let read = |ca: &Authority| Authority::read(&Secret { data: Some(ca.entries()), ..Secret::default() });
    assert!(read(&ca).as_ref() == Some(&ca));
    assert!(read(&Authority { key: other.key, ..ca }).is_none());
}
