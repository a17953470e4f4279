//! Text for message bodies that compresses about as well as English chat does.
//!
//! Words are drawn by Zipf's law: the frequent ones are English, and the rare ones are made of syllables. A body is a passage
//! of one long text, so it costs the generator a copy and nothing else.

use std::sync::LazyLock;

use crate::mix::Prng;

/// The longest passage, which is the largest body that the protocol accepts.
pub const PASSAGE_LEN_MAX: usize = cell_protocol::limits::BODY_LEN_MAX;

/// Where passages start. Two of 150 bytes overlap once in 3,500 times, so a compressor gains nothing from the repetition.
const OFFSETS: usize = 1 << 20;

/// The vocabulary has 2^14 words.
const VOCABULARY_BITS: u64 = 14;

/// Roughly by falling frequency.
const WORDS: &str = "I you the to a it and is that in of for my me we so on have but be just not was do at this with are can \
    if what like get will all your no ok know up out now they go one about there good think yes time when he see how then she \
    got going or too did back need want today from some here would really well still home work tomorrow had come let thanks \
    right make her as him sure an day been could should them who night by later more sorry call tonight also maybe why where \
    because our only after take new over much great said love next say week any way off something people last morning again \
    look soon send thing first down please nice meeting before already around tell try help few never better other than check \
    minutes find long lunch feel give little wait dinner thought leave always lot anything weekend probably actually done \
    might hope getting bit free late phone place those house car keep start sounds same bad told ready ask talk together year \
    early coming message office friend money left best happy made went these another every else pretty remember through \
    working school enough train almost away bring looking until hour idea both plan family while read team fine mean each \
    problem coffee change number evening photo watch open kids question guess forgot meet pick later yesterday afternoon \
    anyone party birthday food order email found finish sleep month ticket store book game play movie weather link update \
    project running outside address waiting between different perfect everything nothing someone without station moment \
    holiday doctor morning flight kitchen report review minute saturday sunday monday friday thursday tuesday wednesday \
    brother sister parents picture music walk drive stay break stuff story small whole hard easy funny tired busy cold rain \
    price paid buy bought cancel schedule delivery package customer invoice version release issue answer reason decide \
    believe happened important interesting beautiful definitely honestly exactly usually finally possible available";

const ONSETS: [&str; 24] = [
    "b", "c", "d", "f", "g", "h", "j", "k", "l", "m", "n", "p", "r", "s", "t", "v", "w", "br", "ch", "cl", "pr", "sh",
    "st", "tr",
];
const VOWELS: [&str; 10] = ["a", "e", "i", "o", "u", "a", "e", "ea", "ou", "y"];
const ENDINGS: [&str; 12] = ["", "", "n", "r", "s", "t", "l", "ng", "d", "ck", "ble", "ment"];
const SENTENCE_ENDS: [&str; 6] = [". ", ". ", ". ", ", ", "? ", "! "];

static TEXT: LazyLock<Vec<u8>> = LazyLock::new(|| compose(OFFSETS + PASSAGE_LEN_MAX));

/// `len` bytes, at most [`PASSAGE_LEN_MAX`], of ASCII text that needs no escapes in JSON. `choice` should be
/// pseudorandom.
pub fn passage(choice: u64, len: usize) -> &'static [u8] {
    &TEXT[(choice % OFFSETS as u64) as usize..][..len]
}

fn compose(len: usize) -> Vec<u8> {
    let mut rng = Prng::new(0);
    let mut vocabulary: Vec<String> = WORDS.split_whitespace().map(str::to_owned).collect();
    vocabulary.resize_with(1 << VOCABULARY_BITS, || rare_word(&mut rng));
    let mut text = Vec::with_capacity(len);
    while text.len() < len {
        let start = text.len();
        for _ in 0..3 + rng.below(12) {
            text.extend_from_slice(vocabulary[rank(&mut rng)].as_bytes());
            text.push(b' ');
        }
        text[start].make_ascii_uppercase();
        text.pop();
        text.extend_from_slice(pick(&SENTENCE_ENDS, &mut rng).as_bytes());
    }
    text
}

/// Each doubling of the rank is equally likely, from a first group of four words on.
fn rank(rng: &mut Prng) -> usize {
    let first = 4 << rng.below(VOCABULARY_BITS - 2);
    (first + rng.below(first) - 4) as usize
}

fn rare_word(rng: &mut Prng) -> String {
    let mut word = String::new();
    for _ in 0..=rng.below(3) {
        word.extend([pick(&ONSETS, rng), pick(&VOWELS, rng)]);
    }
    word + pick(&ENDINGS, rng)
}

fn pick(choices: &[&'static str], rng: &mut Prng) -> &'static str {
    choices[rng.below(choices.len() as u64) as usize]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::mix::mix;

    #[test]
    fn the_text_needs_no_escapes_and_has_the_longest_passage_at_every_offset() {
        assert!(TEXT.iter().all(|byte| byte.is_ascii_alphabetic() || b" .,?!".contains(byte)));
        assert_eq!(passage(OFFSETS as u64 - 1, PASSAGE_LEN_MAX).len(), PASSAGE_LEN_MAX);
    }

    #[test]
    fn neighbouring_passages_share_words_but_no_long_runs() {
        let passages: Vec<_> = (0..16).map(|number| passage(mix(number), 150)).collect();
        let repeats = |len| {
            let runs: Vec<_> = passages.iter().flat_map(|passage| passage.windows(len)).collect();
            runs.len() - runs.iter().collect::<BTreeSet<_>>().len()
        };
        assert!(repeats(4) > 200, "{}", repeats(4));
        assert_eq!(repeats(24), 0);
    }
}
