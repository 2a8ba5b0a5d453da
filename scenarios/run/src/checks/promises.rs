//! Applies the contract of a protocol to one scenario.

use seedbed_format::{ContractMode, Expect, Scenario};
use seedbed_interface::{AnyProtocol, Contract, FaultClass, Waiver};
use seedbed_sim::VecSet;

use crate::setup::build::RunSetup;

const BEYOND_CONTRACT: &str = "not promised beyond the contract";
const OTHER_OPTIONS: &str = "not promised with the options of some hosts";

/// The properties that the protocol promises in one scenario.
pub(crate) struct Promises<'a> {
    pub(super) scenario: &'a Scenario,
    /// The contract for the scenario's `params`.
    pub(crate) contract: Contract,
    /// The contracts for the options that `hosts` and faults give to some hosts.
    variants: Vec<Contract>,
    /// The waivers that apply to the scenario.
    waivers: Vec<Waiver>,
    /// The classes of the faults that may exceed the tolerance.
    excesses: VecSet<FaultClass>,
}

impl<'a> Promises<'a> {
    pub(crate) fn new(
        scenario: &'a Scenario,
        protocol: &dyn AnyProtocol,
        built: &RunSetup,
    ) -> Promises<'a> {
        let hosts = built.topology.members.len();
        let mut variants = Vec::new();
        for params in &scenario.params_variants(protocol.name())[1..] {
            // `build` has rejected invalid options, unless a later entry of `hosts` replaces them.
            if let Ok(params) = protocol.params(params) {
                variants.push(params.contract(hosts));
            }
        }
        let excesses = match scenario.contract {
            ContractMode::Within => VecSet::new(),
            ContractMode::Beyond => scenario.fault_classes(),
        };
        let contract = built.contract.clone();
        let mut promises = Promises { scenario, contract, variants, waivers: Vec::new(), excesses };
        promises.waivers = promises.applicable_waivers();
        promises
    }

    fn contracts(&self) -> impl Iterator<Item = &Contract> {
        std::iter::once(&self.contract).chain(&self.variants)
    }

    fn applicable_waivers(&self) -> Vec<Waiver> {
        let scenario = self.scenario;
        let mut waivers = Vec::new();
        for waiver in self.contracts().flat_map(|contract| &contract.waivers) {
            if waiver.circumstances.iter().all(|fact| scenario.has_circumstance(*fact)) {
                waivers.push(waiver.clone());
            }
        }
        // A cluster guarantees only what each of its hosts guarantees.
        for guarantee in &self.contract.guarantees {
            if self.variants.iter().any(|variant| variant.guarantee(guarantee.name).is_none()) {
                waivers.push(Waiver::new(guarantee.name, OTHER_OPTIONS));
            }
        }
        waivers
    }

    /// The contract of the whole cluster: it waits for its slowest host, has the unsuitable options
    /// of any host, and allows a redirect if any host may need one.
    pub(crate) fn common_contract(&self) -> Contract {
        let mut common = self.contract.clone();
        for variant in &self.variants {
            common.convergence_time = common.convergence_time.max(variant.convergence_time);
            common.completion_time = common.completion_time.max(variant.completion_time);
            common.serves_reads_on_every_host &= variant.serves_reads_on_every_host;
            common.suitable_options = common.suitable_options.and(variant.suitable_options.clone());
        }
        common
    }

    /// The reason why a run does not check a property, if there is one.
    pub(crate) fn why_unchecked(&self, property: &str) -> Option<&'static str> {
        if self.scenario.is_without(property) {
            return Some("the scenario turns it off");
        }
        self.why_unpromised(property)
    }

    /// Like [`Promises::why_unchecked`], but only for the reasons that the contract gives.
    pub(super) fn why_unpromised(&self, property: &str) -> Option<&'static str> {
        if self.holds_despite_excesses(property) || self.is_demanded(property) {
            self.why_waived(property)
        } else {
            Some(BEYOND_CONTRACT)
        }
    }

    /// The reason of a waiver for the property, unless the scenario demands that property.
    pub(super) fn why_waived(&self, property: &str) -> Option<&'static str> {
        let waiver = self.waivers.iter().find(|waiver| waiver.property == property)?;
        (!self.is_demanded(property)).then_some(waiver.reason)
    }

    /// Whether the scenario names the property in `checks` or `expect`. The run then checks it,
    /// even if the protocol does not promise it.
    fn is_demanded(&self, property: &str) -> bool {
        let is_expected = match &self.scenario.expect {
            Expect::Violation(expected) => expected.property == property,
            Expect::Pass => false,
        };
        is_expected || self.scenario.has_check(property)
    }

    fn holds_despite_excesses(&self, property: &str) -> bool {
        self.contracts().all(|contract| {
            self.excesses.iter().all(|&class| {
                // The tolerance of the other classes also limits the number of hosts.
                let is_tolerated = class.is_of_clocks() && contract.tolerance.tolerates(class);
                is_tolerated || contract.beyond_tolerance.holds(class, property)
            })
        })
    }
}
