//! Message encryption for Web Push (RFC 8291): one record of `aes128gcm` (RFC 8188), which only the browser can read.
//!
//! It is implemented here because the only maintained library, `ece`, links OpenSSL.

use p256::ecdh::diffie_hellman;
use p256::elliptic_curve::sec1::ToSec1Point;
use p256::{PublicKey, SecretKey};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, KeyType, Prk, Salt};
use ring::rand::{SecureRandom, SystemRandom};

use super::subscription::Subscription;

/// The size that every push service must accept (RFC 8030, 7.2).
const MESSAGE_LEN_MAX: usize = 4096;

const SALT_LEN: usize = 16;
const PUBLIC_KEY_LEN: usize = 65;
const HEADER_LEN: usize = SALT_LEN + size_of::<u32>() + 1 + PUBLIC_KEY_LEN;
const TAG_LEN: usize = 16;

/// The delimiter after the plaintext of the last record. Padding would follow it.
const LAST_RECORD: u8 = 2;

/// The bytes of a message that remain for the plaintext.
pub(super) const PLAIN_LEN_MAX: usize = MESSAGE_LEN_MAX - HEADER_LEN - size_of::<u8>() - TAG_LEN;

/// The random key and salt of one message. They must never be reused.
pub(super) struct Ephemeral {
    key: SecretKey,
    salt: [u8; SALT_LEN],
}

impl Ephemeral {
    pub(super) fn generate() -> Self {
        // About one random number in four billion is not a valid key.
        let key = std::iter::repeat_with(random::<32>).find_map(|bytes| SecretKey::from_slice(&bytes).ok());
        Self { key: key.expect("some random number is a key"), salt: random() }
    }
}

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the system has random numbers");
    bytes
}

/// Encrypts up to [`PLAIN_LEN_MAX`] bytes.
pub(super) fn encrypt(plain: Vec<u8>, to: &Subscription, ephemeral: &Ephemeral) -> Vec<u8> {
    let sender = point(&ephemeral.key.public_key());
    let shared = diffie_hellman(ephemeral.key.to_nonzero_scalar(), to.key.as_affine());
    let both = Salt::new(HKDF_SHA256, &to.auth).extract(shared.raw_secret_bytes());
    let secret: [u8; 32] = expand(&both, &[b"WebPush: info\0", &point(&to.key), &sender]);

    let record_keys = Salt::new(HKDF_SHA256, &ephemeral.salt).extract(&secret);
    let key: [u8; 16] = expand(&record_keys, &[b"Content-Encoding: aes128gcm\0"]);
    let nonce: [u8; 12] = expand(&record_keys, &[b"Content-Encoding: nonce\0"]);

    let mut record = plain;
    record.push(LAST_RECORD);
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key).expect("a key of this cipher has 16 bytes"));
    key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut record)
        .expect("a few kilobytes can be encrypted");

    let record_len_max = u32::try_from(MESSAGE_LEN_MAX).expect("4096 is a small number").to_be_bytes();
    let sender_len = u8::try_from(PUBLIC_KEY_LEN).expect("65 is a small number");
    [&ephemeral.salt[..], &record_len_max, &[sender_len], &sender, &record].concat()
}

fn point(key: &PublicKey) -> Vec<u8> {
    key.to_sec1_point(false).as_bytes().to_vec()
}

fn expand<const N: usize>(keys: &Prk, info: &[&[u8]]) -> [u8; N] {
    struct Len(usize);
    impl KeyType for Len {
        fn len(&self) -> usize {
            self.0
        }
    }
    let mut bytes = [0; N];
    let filled = keys.expand(info, Len(N)).and_then(|key| key.fill(&mut bytes));
    filled.expect("HKDF makes up to 8160 bytes");
    bytes
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;

    use super::*;

    fn bytes(text: &str) -> Vec<u8> {
        URL_SAFE_NO_PAD.decode(text).unwrap()
    }

    #[test]
    fn encryption_matches_the_example_of_rfc_8291() {
        let to = serde_json::json!({
            "endpoint": "https://push.example.net/push/JzLQ3raZJfFBR0aqvOMsLrt54w4rJUsV",
            "keys": {
                "p256dh": "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4",
                "auth": "BTBZMqHH6r4Tts7J_aSIgg",
            },
        });
        let ephemeral = Ephemeral {
            key: SecretKey::from_slice(&bytes("yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw")).unwrap(),
            salt: bytes("DGv6ra1nlYgDCS1FRnbzlw").try_into().unwrap(),
        };
        let plain = b"When I grow up, I want to be a watermelon".to_vec();

        let message = encrypt(plain, &Subscription::parse(&to.to_string()).unwrap(), &ephemeral);
        assert_eq!(
            URL_SAFE_NO_PAD.encode(message),
            "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A\
             _yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
        );
    }

    #[test]
    fn a_message_has_room_for_3993_bytes() {
        assert_eq!(PLAIN_LEN_MAX, 3993);
    }
}
