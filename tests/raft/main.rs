//! Raft and the environment below it, on real sockets and RocksDB.

mod cluster;
mod seams;
