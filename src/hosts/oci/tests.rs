use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::*;

/// Each line is `path`, `path/`, `path -> link` or `path => hard link`. A file holds its line.
fn layer(lines: &[&str]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for line in lines {
        let (mut header, words) = (tar::Header::new_gnu(), Vec::from_iter(line.split(' ')));
        // The setters refuse such paths.
        header.as_old_mut().name[..words[0].len()].copy_from_slice(words[0].as_bytes());
        let (kind, content) = match words[..] {
            [_, arrow, to] => {
                header.set_link_name_literal(to).unwrap();
                (
                    if arrow == "->" {
                        tar::EntryType::Symlink
                    } else {
                        tar::EntryType::Link
                    },
                    "",
                )
            }
            _ if line.ends_with('/') => (tar::EntryType::Directory, ""),
            _ => (tar::EntryType::Regular, *line),
        };
        header.set_entry_type(kind);
        header.set_mode(0o4700);
        header.set_size(content.len() as u64);
        header.set_cksum();
        archive.append(&header, content.as_bytes()).unwrap();
    }
    archive.into_inner().unwrap()
}

fn layout(place: &Path, layers: &[&[&str]]) {
    fs::create_dir_all(place.join("blobs/sha256")).unwrap();
    let blob = |bytes: &[u8]| {
        let digest = hex::encode(Sha256::digest(bytes));
        fs::write(place.join("blobs/sha256").join(&digest), bytes).unwrap();
        json!({"digest": format!("sha256:{digest}"), "size": bytes.len()})
    };
    let layers = Vec::from_iter(layers.iter().map(|lines| blob(&layer(lines))));
    let config = json!({"rootfs": {"diff_ids": Value::from_iter(layers.iter().map(|one| one["digest"].clone()))}});
    let manifest = json!({"config": blob(config.to_string().as_bytes()), "layers": layers});
    fs::write(
        place.join("index.json"),
        json!({"manifests": [blob(manifest.to_string().as_bytes())]}).to_string(),
    )
    .unwrap();
}

fn files(image: &Path) -> io::Result<Vec<String>> {
    let (to, image) = (tempfile::tempdir().unwrap(), image.to_str().unwrap());
    unpack(image, to.path(), &to.path().join("pool"))?;
    let mut tree: Tree = serde_json::from_slice(&fs::read(place(to.path(), image).join(TREE))?)?;
    tree.0
        .retain(|_, entry| matches!(entry.kind, Kind::File(_)));
    for path in tree.0.keys() {
        assert_eq!(
            place(to.path(), image)
                .join(FILES)
                .join(&path[1..])
                .metadata()?
                .permissions()
                .mode()
                & 0o7777,
            0o755
        );
    }
    Ok(tree.0.into_keys().collect())
}

#[test]
fn whiteouts_hide_only_lower_layers() {
    let place = tempfile::tempdir().unwrap();
    layout(
        place.path(),
        &[
            &["a/old", "a/sub/old", "b/c", "b-c", "d/e", "f", "g => f"],
            &[
                "a/sub/new",
                "a/.wh..wh..opq",
                ".wh.b",
                "d",
                ".wh.f",
                "h",
                ".wh.h",
            ],
        ],
    );
    assert_eq!(
        files(place.path()).unwrap(),
        ["/a/sub/new", "/b-c", "/d", "/g", "/h"]
    );
}

#[test]
fn nothing_is_written_or_removed_outside_the_root() {
    let [place, outside] = [(); 2].map(|()| tempfile::tempdir_in("/tmp").unwrap());
    let out = outside.path().to_str().unwrap();
    fs::write(outside.path().join("kept"), "mine").unwrap();
    let links = [
        &*format!("a -> {out}"),
        &format!("b -> ../../../../../../../../..{out}"),
        &format!("c -> {out}/kept"),
    ];
    layout(
        place.path(),
        &[
            &links,
            &[
                "a/1",
                "b/2",
                &format!("../../../../../../../..{out}/3"),
                "c",
                "a/.wh.kept",
                ".wh...",
            ],
        ],
    );
    assert_eq!(
        files(place.path()).unwrap(),
        [
            "/c".to_owned(),
            format!("{out}/1"),
            format!("{out}/2"),
            format!("{out}/3")
        ]
    );
    assert_eq!(fs::read_dir(out).unwrap().count(), 1);
    assert_eq!(fs::read(outside.path().join("kept")).unwrap(), b"mine");
    for lines in [
        &[&*format!("a => {out}/kept")][..],
        &["a -> b", "b -> a", "a/c"],
    ] {
        layout(place.path(), &[lines]);
        assert!(files(place.path()).is_err(), "{lines:?}");
    }
}

#[test]
fn links_lead_into_the_image_also_when_they_are_followed_from_outside() {
    let [image, layer] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let links = [
        "up -> ../../../real",
        "absolute -> /../real",
        "inner -> real/../../real",
        "real/chain -> ../up",
    ];
    layout(image.path(), &[&["real/file"], &links]);
    let image = image.path().to_str().unwrap();
    unpack(image, layer.path(), &layer.path().join("pool")).unwrap();
    let root = place(&layer.path().canonicalize().unwrap(), image).join(FILES);
    for link in ["up", "absolute", "inner", "real/chain"] {
        assert_eq!(root.join(link).canonicalize().unwrap(), root.join("real"));
    }
    // A container can make any link later.
    std::os::unix::fs::symlink("/../../up", root.join("etc")).unwrap();
    let (inside, root) = (root.join("real"), Root(&root));
    assert_eq!(root.resolve("/etc").unwrap(), inside);
    assert_eq!(root.name("/etc/chain").unwrap(), inside.join("chain"));
}

#[test]
fn any_changed_blob_is_refused() {
    let place = tempfile::tempdir().unwrap();
    layout(place.path(), &[&["a"], &["b"]]);
    for blob in fs::read_dir(place.path().join("blobs/sha256"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
    {
        let right = fs::read(&blob).unwrap();
        for wrong in [[&right[..], b" "].concat(), [b"x", &right[1..]].concat()] {
            fs::write(&blob, wrong).unwrap();
            assert!(
                files(place.path())
                    .unwrap_err()
                    .to_string()
                    .contains("does not have its digest")
            );
        }
        fs::write(&blob, right).unwrap();
    }
    assert_eq!(files(place.path()).unwrap(), ["/a", "/b"]);
}

#[test]
fn an_entry_point_of_its_own_drops_the_command_of_the_image() {
    let config = json!({"Entrypoint": ["enter"], "Cmd": ["serve"]});
    let own = Some(vec!["own".to_owned()]);
    let words = |entrypoint, command| {
        Container {
            entrypoint,
            command,
            ..Container::default()
        }
        .completed(&config)
        .words()
        .join(" ")
    };
    assert_eq!(
        [
            words(None, None),
            words(None, own.clone()),
            words(own, None)
        ],
        ["enter serve", "enter own", "own"]
    );
}

#[test]
fn the_cache_holds_a_file_once_and_drops_the_oldest_images() {
    let [cache, old, new] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let images = crate::hosts::image::Images::new(cache.path().to_owned());
    for (place, edit) in [(&old, "old"), (&new, "new")] {
        layout(place.path(), &[&["base"], &[edit]]);
        let recipe = Recipe::of_container(place.path().to_str().unwrap());
        images.provide(&recipe, &mut |_| {}).unwrap();
    }
    let stored = || fs::read_dir(cache.path().join("own/pool")).unwrap().count();
    assert_eq!(stored(), 3);
    images
        .bound_containers((1, u64::MAX), Duration::MAX)
        .unwrap();
    assert_eq!(stored(), 3, "both may be in use");
    images
        .bound_containers((1, u64::MAX), Duration::ZERO)
        .unwrap();
    assert_eq!((stored(), images.list().unwrap().len()), (2, 1));
}

#[test]
fn a_name_has_several_spellings() {
    for (one, other, is_same) in [
        ("redis", "docker.io/library/redis:latest", true),
        ("bitnami/redis:7", "docker.io/bitnami/redis:7", true),
        ("mine:1", "localhost/mine:1", true),
        ("redis:7", "example.test/library/redis:7", false),
    ] {
        assert_eq!(normalized(one) == normalized(other), is_same, "{other}");
    }
}
