//! The client requests, which all membership protocols serve in the same way.

use seedbed_services_extra::membership::{MemberList, Membership, MembershipOp, MembershipRet};
use seedbed_sim::{Context, Node, NodeId, OpId};

/// A node that can leave its group and join it again.
pub(crate) trait GroupMember: Node<Service = Membership> {
    /// Whether this member has left the group.
    fn has_left(&self) -> bool;

    /// The digest of the members that this host lists as live, as `digest_of_live` computes it.
    fn live_digest(&self) -> u64;

    /// The member list, while this host is a member.
    fn member_list(&self, me: NodeId) -> MemberList;

    /// Announces that this member leaves, and then stops sending.
    fn leave(&mut self, ctx: &mut Context<'_, Self>);

    /// Joins the group again after a leave.
    fn rejoin(&mut self, ctx: &mut Context<'_, Self>);
}

/// Executes a client request. A repeated `leave` or `join` changes nothing.
pub(crate) fn serve<N: GroupMember>(
    node: &mut N,
    ctx: &mut Context<'_, N>,
    id: OpId,
    op: MembershipOp,
) {
    let me = ctx.me();
    let result = match op {
        MembershipOp::Members if node.has_left() => {
            MembershipRet::Roll(MemberList::after_leaving(me))
        }
        MembershipOp::Members => MembershipRet::Roll(node.member_list(me)),
        MembershipOp::Leave => {
            if !node.has_left() {
                node.leave(ctx);
            }
            MembershipRet::Left
        }
        MembershipOp::Join => {
            if node.has_left() {
                node.rejoin(ctx);
            }
            MembershipRet::Joined
        }
    };
    ctx.reply(id, result);
}
