//! Answers the DNS queries of programs (RFC 1035), so that any resolver library works.

use std::net::Ipv4Addr;
use std::time::Duration;

use seedbed_linux::netstack::{DnsAnswer, Sockets};
use simple_dns::rdata::{PTR, RData};
use simple_dns::{CLASS, Name, OPCODE, Packet, PacketFlag, RCODE, ResourceRecord};

/// A program that respects this time finds a new address soon.
const TIME_TO_LIVE_S: u32 = 1;
/// The largest answer for a resolver that names no size (RFC 6891).
const PLAIN_BYTES_MAX: u16 = 512;

/// Returns `None` if the bytes are not a query.
pub(crate) fn answer(sockets: &mut Sockets, bytes: &[u8]) -> Option<DnsAnswer> {
    let query = Packet::parse(bytes).ok().filter(|query| !query.has_flags(PacketFlag::RESPONSE))?;
    let mut reply = Packet::new_reply(query.id());
    *reply.opcode_mut() = query.opcode();
    reply.questions.clone_from(&query.questions);
    reply.set_flags(PacketFlag::AUTHORITATIVE_ANSWER | PacketFlag::RECURSION_AVAILABLE);
    if query.has_flags(PacketFlag::RECURSION_DESIRED) {
        reply.set_flags(PacketFlag::RECURSION_DESIRED);
    }
    let (OPCODE::StandardQuery, [question]) = (query.opcode(), &query.questions[..]) else {
        *reply.rcode_mut() = RCODE::NotImplemented;
        return Some(DnsAnswer { bytes: encode(reply, &query)?, delay: Duration::ZERO });
    };

    let name = question.qname.to_string().to_ascii_lowercase();
    let fate = sockets.begin_lookup(&name);
    let known = data_of(sockets, &name);
    if fate.fails {
        *reply.rcode_mut() = RCODE::ServerFailure;
    } else if known.is_empty() {
        *reply.rcode_mut() = RCODE::NameError;
    } else {
        // Other types, such as AAAA, get an empty answer. An error would deny the whole name.
        let record =
            |data| ResourceRecord::new(question.qname.clone(), CLASS::IN, TIME_TO_LIVE_S, data);
        reply.answers = known.into_iter().map(record).collect();
        reply.answers.retain(|record| record.match_qtype(question.qtype));
    }
    Some(DnsAnswer { bytes: encode(reply, &query)?, delay: fate.delay })
}

/// The content of all records of a name.
fn data_of(sockets: &Sockets, name: &str) -> Vec<RData<'static>> {
    let Some(reversed) = name.strip_suffix(".in-addr.arpa") else {
        return sockets.resolve(name).into_iter().map(|address| RData::A(address.into())).collect();
    };
    let Ok(reversed) = reversed.parse::<Ipv4Addr>() else { return Vec::new() };
    let host = sockets.name_of(Ipv4Addr::from_bits(reversed.to_bits().swap_bytes()));
    Vec::from_iter(host.map(|host| RData::PTR(PTR(Name::new_unchecked(&host).into_owned()))))
}

/// Truncates a reply that is too long for the resolver.
fn encode(mut reply: Packet<'_>, query: &Packet<'_>) -> Option<Vec<u8>> {
    let offered = query.opt().map_or(0, |options| options.udp_packet_size);
    loop {
        let bytes = reply.build_bytes_vec_compressed().ok()?;
        if bytes.len() <= usize::from(offered.max(PLAIN_BYTES_MAX)) {
            return Some(bytes);
        }
        reply.answers.pop()?;
        reply.set_flags(PacketFlag::TRUNCATION);
    }
}
