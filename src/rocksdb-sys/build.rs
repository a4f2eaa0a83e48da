//! Finds RocksDB. `ROCKSDB_INCLUDE_DIR`, `ROCKSDB_LIB_DIR` and `ROCKSDB_STATIC` select another one than the system's.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

const MISSING: &str = "RocksDB 7.8 or newer is not installed. On Debian: \
    apt install librocksdb-dev libclang-dev protobuf-compiler g++ make";

fn main() -> Result<(), Box<dyn Error>> {
    let include = variable("ROCKSDB_INCLUDE_DIR").unwrap_or_else(|| "/usr/include".into());
    let version = version(&format!("{include}/rocksdb/version.h"));
    let version = version.filter(|it| *it >= [7, 8, 0]).ok_or(MISSING)?;
    bindgen::Builder::default()
        .header_contents("rocksdb.h", include_str!("rocksdb.h"))
        .clang_arg(format!("-I{include}"))
        .allowlist_function("rocksdb_.*")
        .allowlist_var("rocksdb_.*")
        .generate_comments(false)
        .raw_line(format!("pub const VERSION: [u32; 3] = {version:?};"))
        .generate()?
        .write_to_file(Path::new(&env::var("OUT_DIR")?).join("bindings.rs"))?;
    if let Some(dir) = variable("ROCKSDB_LIB_DIR") {
        println!("cargo:rustc-link-search=native={dir}");
    }
    let kind = if variable("ROCKSDB_STATIC").is_some() { "static" } else { "dylib" };
    println!("cargo:rustc-link-lib={kind}=rocksdb\ncargo:rustc-link-lib=dylib=stdc++");
    Ok(())
}

fn variable(name: &str) -> Option<String> {
    println!("cargo:rerun-if-env-changed={name}");
    env::var(name).ok()
}

fn version(header: &str) -> Option<[u32; 3]> {
    println!("cargo:rerun-if-changed={header}");
    let text = fs::read_to_string(header).ok()?;
    let part = |name| {
        text.split_once(&format!("#define ROCKSDB_{name} "))?
            .1
            .split_whitespace()
            .next()?
            .parse()
            .ok()
    };
    Some([part("MAJOR")?, part("MINOR")?, part("PATCH")?])
}
