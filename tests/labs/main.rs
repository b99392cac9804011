//! Tests that run the program, which starts its own labs.

#[path = "../support/mod.rs"]
mod support;

mod applications;
mod audit;
mod conformance;
mod crashes;
mod databases;
mod defaults;
mod engine;
mod faults;
mod findings;
mod fresh;
mod http;
mod images;
mod installed;
mod lab;
mod libraries;
mod luck;
mod newcomer;
mod operations;
mod oracle;
mod own_rules;
mod own_system;
mod ownership;
mod parallel;
mod places;
mod reference;
mod results;
mod rounds;
mod secrets;
mod server;
mod slurm;
mod standard;
mod storage;
mod suites;
mod verdicts;
