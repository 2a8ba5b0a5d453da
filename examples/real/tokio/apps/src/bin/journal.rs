//! One member of a replicated list of lines, on this machine: `journal FOLDER ID PORT...`.
//!
//! The member with id 1 listens on the first port. Each member appends the lines of its standard
//! input, and prints the whole list after each of them.

use std::time::Duration;

use servers::Error;
use servers::raft::{Machine, Options, Reply, Server};
use tokio::io::{AsyncBufReadExt, BufReader};

/// The lines so far, separated by spaces.
#[derive(Default)]
struct Journal(String);

impl Machine for Journal {
    fn apply(&mut self, line: &str) -> String {
        self.0 = format!("{} {line}", self.0).trim_start().to_owned();
        self.save()
    }

    fn query(&self, _: &str) -> String {
        self.save()
    }

    fn save(&self) -> String {
        self.0.clone()
    }

    fn load(&mut self, snapshot: &str) {
        snapshot.clone_into(&mut self.0);
    }
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [folder, id, ports @ ..] = &arguments[..] else {
        return Err("usage: journal FOLDER ID PORT...".into());
    };
    let members = (1..).zip(ports).map(|(id, port)| (id, format!("127.0.0.1:{port}"))).collect();
    let options = Options::new(id.parse()?, members, folder.into());
    let server = Server::start(options, Box::<Journal>::default()).await?;

    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        loop {
            match server.write(line.clone()).await {
                Reply::Done(list) => println!("{list}"),
                Reply::NotLeader(Some(leader)) => println!("the leader is member {leader}"),
                Reply::Unknown => println!("the outcome is unknown"),
                Reply::NotLeader(None) => {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            }
            break;
        }
    }
    Ok(())
}
