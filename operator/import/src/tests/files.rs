//! Tests of which files inside an export are attached, and which are skipped.

use std::os::unix::fs::symlink;

use super::*;

/// A Telegram group with a message for each path.
fn chat_with(paths: &[&str]) -> String {
    let message = |(id, path)| json!({"id": id, "date_unixtime": "1767261600", "from_id": "user1", "file": path});
    json!({"id": 5, "type": "private_group", "messages": Vec::from_iter(paths.iter().enumerate().map(message))})
        .to_string()
}

fn write(folder: &Path, files: &[(&str, &[u8])]) {
    for (name, bytes) in files {
        fs::create_dir_all(folder.join(name).parent().unwrap()).unwrap();
        fs::write(folder.join(name), bytes).unwrap();
    }
}

/// The names and contents of the files that would be uploaded.
fn attached(export: &Export) -> Vec<String> {
    let files = export.chats.iter().flat_map(|chat| &chat.messages).flat_map(|message| &message.files);
    let read = |source| String::from_utf8(export.archive.borrow_mut().read_attached(source).unwrap()).unwrap();
    files.map(|file| format!("{}={}", file.name, read(&file.source))).collect()
}

#[test]
fn telegram_files_are_found_in_a_zip_in_a_folder_and_beside_result_json() {
    let chat =
        chat_with(&["photos/a.jpg", "chats/chat_1/files/b.json", "files/empty", "files/lost", "(File not included.)"]);
    let files: [(&str, &[u8]); 4] = [
        ("Export/result.json", chat.as_bytes()),
        ("Export/photos/a.jpg", b"photo"),
        ("Export/chats/chat_1/files/b.json", b"{}"),
        ("Export/files/empty", b""),
    ];
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), &files);
    let on_disk = ["", "Export", "Export/result.json"].map(|path| read("telegram", &folder.path().join(path), &[]));
    for export in on_disk.into_iter().chain([read_zip("telegram", &files, &[])]).map(Result::unwrap) {
        assert_eq!(attached(&export), ["a.jpg=photo", "b.json={}"]);
        assert_eq!(outline(&export)[2..4], ["  user1: ", "  user1: [file: empty]"]);
        let report = report(export);
        assert_eq!([&report["imported"], &report["files"], &report["fileBytes"]], [5, 2, 7]);
        assert_eq!(skipped(&report), json!({"file": 2, "fileEmpty": 1}));
    }
}

#[test]
fn no_path_or_link_leads_out_of_the_export() {
    let folder = tempfile::tempdir().unwrap();
    let (secret, export) = (folder.path().join("secret"), folder.path().join("export"));
    let paths = [
        "../secret",
        "files/../../secret",
        "..\\secret",
        secret.to_str().unwrap(),
        "C:\\secret",
        "files/link",
        "photos/key",
    ];
    let chat = chat_with(&paths);
    write(
        folder.path(),
        &[("secret", b"x"), ("keys/key", b"x"), ("export/result.json", chat.as_bytes()), ("export/files/a", b"a")],
    );
    symlink(&secret, export.join("files/link")).unwrap();
    symlink(folder.path().join("keys"), export.join("photos")).unwrap();
    for path in [export.join("result.json"), export] {
        let report = report(read("telegram", &path, &[]).unwrap());
        assert_eq!((skipped(&report), &report["files"]), (json!({"fileOutside": 7}), &json!(0)));
    }
    let zipped =
        read_zip("telegram", &[("result.json", chat_with(&["../secret"]).as_bytes()), ("../secret", b"x")], &[]);
    assert_eq!(skipped(&report(zipped.unwrap())), json!({"fileOutside": 1}));
}

#[test]
fn a_single_result_json_reaches_only_telegrams_own_folders() {
    let home = tempfile::tempdir().unwrap();
    let chat = chat_with(&[".ssh/key", "notes.txt", "result.json"]);
    write(home.path(), &[("result.json", chat.as_bytes()), (".ssh/key", b"x"), ("notes.txt", b"x")]);
    assert_eq!(attached(&read("telegram", &home.path().join("result.json"), &[]).unwrap()), [""; 0]);
}

#[test]
fn slack_files_are_found_by_their_ids_in_both_layouts() {
    let files =
        json!([{"id": "F1", "name": "a/b\n.txt"}, {"id": "F2", "name": "data.json"}, {"id": "F3", "name": "lost"}]);
    let day = json!([{"user": "U1", "ts": "1767261600", "files": files}]).to_string();
    let files: [(&str, &[u8]); 5] = [
        ("channels.json", br#"[{"id":"C1","name":"c"}]"#),
        ("c/2026-01-01.json", day.as_bytes()),
        ("__uploads/F1/renamed.txt", b"one"),
        ("__uploads/F1/.DS_Store", b"litter"),
        ("c/attachments/F2-data.json", b"two"),
    ];
    let export = read_zip("slack", &files, &[]).unwrap();
    assert_eq!(attached(&export), ["a_b_.txt=one", "data.json=two"]);
    assert_eq!(outline(&export)[1], "  U1: [file: lost]");
    assert_eq!(skipped(&report(export)), json!({"file": 1}));
}

#[test]
fn files_stay_within_the_limits_of_a_name_and_a_message() {
    let file = |name: &str| json!({"id": "F1", "name": name});
    let day = json!([
        {"user": "U1", "ts": "1767261600", "files": [file(&format!("{}.jpeg", "é".repeat(200)))]},
        {"user": "U1", "ts": "1767261601", "files": vec![file("a"); 11]},
        {"user": "U1", "ts": "1767261602", "files": [file("a")], "text": "x".repeat(65_500)},
    ]);
    let (channels, day) = (br#"[{"id":"C1","name":"c"}]"#, day.to_string());
    let files = [("channels.json", &channels[..]), ("c/2026-01-01.json", day.as_bytes()), ("__uploads/F1/a", b"a")];
    let export = read_zip("slack", &files, &[]).unwrap();
    assert_eq!(attached(&export)[0], format!("{}.jpeg=a", "é".repeat(125)));
    let report = report(export);
    assert_eq!([&report["imported"], &report["files"]], [3, 11]);
    assert_eq!(skipped(&report), json!({"fileSurplus": 2}));
}

#[test]
fn a_dry_run_counts_files_up_to_the_default_size_limit() {
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), &[("result.json", chat_with(&["fits", "large"]).as_bytes())]);
    for (name, size) in [("fits", 25 << 20), ("large", (25 << 20) + 1)] {
        fs::File::create(folder.path().join(name)).unwrap().set_len(size).unwrap();
    }
    let report = dry_run(read("telegram", folder.path(), &[]).unwrap());
    assert_eq!(report.lines()[1], "Would import 1 file (26.2 MB).");
    assert_eq!(skipped(&json!(report)), json!({"fileTooLarge": 1}));
}

#[test]
fn a_zip_whose_attached_files_expand_too_much_is_refused() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut zip = zip::ZipWriter::new(file.as_file());
    for (name, text) in [("files/bomb", "x"), ("result.json", &chat_with(&["files/bomb"]))] {
        zip.start_file(name, SimpleFileOptions::default()).unwrap();
        zip.write_all(text.as_bytes()).unwrap();
    }
    zip.finish().unwrap();
    let mut bytes = fs::read(&file).unwrap();
    let header = bytes.windows(4).position(|signature| signature == b"PK\x01\x02").unwrap();
    bytes[header + 24..header + 28].copy_from_slice(&(1_u32 << 30).to_le_bytes());
    fs::write(&file, bytes).unwrap();
    let error = read("telegram", file.path(), &[]).unwrap_err().to_string();
    assert!(error.contains("may expand to at most"), "{error}");
}
