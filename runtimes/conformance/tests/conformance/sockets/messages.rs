//! Flags, control messages, batches, `sendfile`, and the error from a closed port.

use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::net::UdpSocket;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::ptr::null_mut;
use std::thread;

use libc::{IPPROTO_IP, IPPROTO_IPV6, MSG_DONTWAIT, MSG_PEEK, MSG_TRUNC, MSG_WAITALL};

use super::raw::{self, events, receive, send, set, settle, streams, tcp_pair, udp_pair};
use crate::harness::Transcript;

subjects![
    flags_of_streams,
    control_messages,
    segmentation,
    batches,
    a_closed_port,
    a_file_is_sent,
    urgent_data
];

fn flags_of_streams(log: &mut Transcript, _: &Path) -> io::Result<()> {
    for [mut writer, mut reader] in streams()? {
        log.result(reader.read(&mut []));
        log.value(receive(&reader, 0, 0, MSG_DONTWAIT));
        writer.write_all(b"abcd")?;
        for flags in [MSG_PEEK, MSG_TRUNC, libc::MSG_CMSG_CLOEXEC] {
            log.value(receive(&reader, 1, 32, flags));
        }
        let mut unread = 0;
        log.call(unsafe { libc::ioctl(reader.as_raw_fd(), libc::FIONREAD, &mut unread) });
        log.value(unread);
        thread::spawn(move || {
            settle();
            writer.write_all(b"efg")
        });
        for _ in 0..3 {
            log.value(receive(&reader, 4, 0, MSG_WAITALL));
        }
    }
    Ok(())
}

fn control_messages(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let ipv4 = [libc::IP_TOS, libc::IP_PKTINFO, libc::IP_RECVTOS, libc::IP_RECVTTL];
    let ipv6 =
        [libc::IPV6_TCLASS, libc::IPV6_RECVPKTINFO, libc::IPV6_RECVTCLASS, libc::IPV6_RECVHOPLIMIT];
    for (ip, level, [class, options @ ..]) in
        [("127.0.0.1", IPPROTO_IP, ipv4), ("::1", IPPROTO_IPV6, ipv6)]
    {
        let (sender, receiver) = udp_pair(ip)?;
        for option in options {
            set(&receiver, level, option, 1)?;
        }
        for value in [256, 2] {
            log.value(send(&sender, b"query", [level, class], &i32::to_ne_bytes(value)));
        }
        for control_room in [0, 15, 20, 50, 128] {
            log.value(receive(&receiver, 2, control_room, MSG_PEEK));
        }
        log.value(receive(&receiver, 2, 0, MSG_TRUNC));
    }
    Ok(())
}

/// QUIC libraries choose the source of a datagram, and send several in one buffer.
fn segmentation(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (sender, receiver) = udp_pair("127.0.0.1")?;
    log.value(send(&sender, b"abcde", [libc::SOL_UDP, libc::UDP_SEGMENT], &2_u16.to_ne_bytes()));
    let info = [[0; 4], [127, 0, 0, 9], [0; 4]];
    log.value(send(&sender, b"fgh", [IPPROTO_IP, libc::IP_PKTINFO], info.as_flattened()));
    for _ in 0..4 {
        log.result(receiver.recv_from(&mut [0; 9]).map(|(count, from)| (count, from.ip())));
    }
    Ok(())
}

fn batches(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (udp, unix) = (udp_pair("127.0.0.1")?, UnixDatagram::pair()?);
    for (sender, receiver) in
        [(udp.0.as_raw_fd(), udp.1.as_raw_fd()), (unix.0.as_raw_fd(), unix.1.as_raw_fd())]
    {
        let mut buffers = [*b"one", *b"two", *b"six"];
        let mut parts = buffers.each_mut().map(|bytes| raw::part(bytes));
        let entry = |part| libc::mmsghdr { msg_hdr: raw::header(part, &mut []), msg_len: 0 };
        let mut entries = parts.each_mut().map(entry);
        let list = entries.as_mut_ptr();
        log.call(unsafe { libc::sendmmsg(sender, list.add(1), 2, 0) });
        settle();
        log.call(unsafe { libc::recvmmsg(receiver, list, 3, libc::MSG_WAITFORONE, null_mut()) });
        log.call(unsafe { libc::recvmmsg(receiver, list, 3, MSG_DONTWAIT, null_mut()) });
        log.call(unsafe { libc::sendmmsg(sender, list, 1, 0) });
        let late = thread::spawn(move || {
            settle();
            unsafe { libc::write(sender, c"x".as_ptr().cast(), 1) }
        });
        log.call(unsafe { libc::recvmmsg(receiver, list, 2, 0, null_mut()) });
        log.value((late.join().unwrap(), buffers, entries.map(|entry| entry.msg_len)));
    }
    Ok(())
}

fn a_closed_port(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (connected, _) = udp_pair("127.0.0.1")?;
    for _ in 0..3 {
        log.result(connected.send(b"x"));
        settle();
    }
    log.result(connected.recv(&mut [0]));
    let unconnected = UdpSocket::bind("127.0.0.1:0")?;
    for queues_errors in [0, 1] {
        set(&unconnected, IPPROTO_IP, libc::IP_RECVERR, queues_errors)?;
        unconnected.send_to(b"lost", connected.peer_addr()?)?;
        settle();
        log.text(events(&unconnected));
        log.value(receive(&unconnected, 4, 64, libc::MSG_ERRQUEUE));
        log.text(events(&unconnected));
    }
    Ok(())
}

fn a_file_is_sent(log: &mut Transcript, folder: &Path) -> io::Result<()> {
    let content = b"0123456".repeat(100_000);
    fs::write(folder.join("page"), &content)?;
    for [writer, reader] in streams()? {
        let reading = thread::spawn(move || {
            settle();
            io::read_to_string(reader)
        });
        let (mut file, mut offset) = (File::open(folder.join("page"))?, 10);
        let (to, from) = (writer.as_raw_fd(), file.as_raw_fd());
        log.call(unsafe { libc::sendfile(to, from, null_mut(), 10) });
        for _ in 0..2 {
            log.call(unsafe { libc::sendfile(to, from, &mut offset, 1 << 20) });
        }
        drop(writer);
        log.value((
            offset,
            file.stream_position()?,
            reading.join().unwrap()?.as_bytes() == content,
        ));
    }
    Ok(())
}

fn urgent_data(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (client, _server) = tcp_pair()?;
    log.call(unsafe { libc::send(client.as_raw_fd(), c"!".as_ptr().cast(), 1, libc::MSG_OOB) });
    Ok(())
}
