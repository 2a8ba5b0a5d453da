//! Unmodified tokio code on simulated hosts, with all commands of seedbed.

mod chitchat_counter;
mod memberlist_member;
mod openraft_store;
mod tickets;

use seedbed::Registry;

fn main() -> std::process::ExitCode {
    let registry = Registry::new()
        .with::<chitchat_counter::ChitchatCounter>()
        .with::<memberlist_member::MemberlistMember>()
        .with::<openraft_store::OpenraftStore>()
        .with::<tickets::TicketHost>();
    seedbed::main(registry)
}
