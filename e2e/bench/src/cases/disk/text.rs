//! Bodies of natural text: words drawn independently by their frequency in a novel, or excerpts of a given file.

/// A source of bodies and of other random numbers. Every run draws the same ones.
pub(crate) struct Text {
    /// Each word as often as it occurs.
    words: Vec<&'static str>,
    /// The given file, in printable ASCII and with single spaces.
    file: Option<Vec<u8>>,
    random: u64,
}

impl Text {
    pub(crate) fn new(file: Option<&str>) -> Self {
        let lines = include_str!("words.txt").lines().filter(|line| !line.starts_with('#'));
        let words = lines.flat_map(|line| {
            let (count, words) = line.split_once(' ').expect("a count and words");
            let count = count.parse().expect("a count");
            words.split(' ').flat_map(move |word| std::iter::repeat_n(word, count))
        });
        let file = file.map(|text| {
            let words: Vec<_> = text.split_whitespace().collect();
            words.join(" ").replace(['"', '\\'], "'").bytes().filter(|byte| (b' '..=b'~').contains(byte)).collect()
        });
        Self { words: words.collect(), file, random: 0 }
    }

    /// A JSON string of `len` bytes.
    pub(crate) fn body(&mut self, len: usize) -> Vec<u8> {
        let (mut body, random) = (vec![b'"'], self.random() as usize);
        if let Some(file) = &self.file {
            body.extend_from_slice(&file[random % (file.len() - len)..][..len]);
        }
        while body.len() < len {
            let index = self.random() as usize % self.words.len();
            let word = self.words[index].as_bytes();
            if body.len() > 1 && word[0].is_ascii_alphabetic() {
                body.push(b' ');
            }
            body.extend_from_slice(word);
        }
        body.truncate(len - 1);
        body.push(b'"');
        body
    }

    /// SplitMix64.
    pub(crate) fn random(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}
