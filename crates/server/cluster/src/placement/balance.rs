//! Balances load by handing shards from one member to another, with as few moves as possible.

use std::cmp::Ordering;

/// The load of each member and its weight, which is at least 1.
#[derive(Clone, Debug)]
pub(super) struct Load {
    counts: Vec<u64>,
    weights: Vec<u32>,
}

/// A possible handover from one member to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    /// 1 if it changes the previous placement, 0 if it only changes a decision of this run.
    pub cost: u32,
    pub shard: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Handover {
    pub shard: usize,
    pub from: usize,
    pub to: usize,
}

/// `steps[from][to]` is the best step from one member to another.
pub(super) type Steps = Vec<Vec<Option<Step>>>;

impl Load {
    pub fn new(weights: Vec<u32>) -> Load {
        Load { counts: vec![0; weights.len()], weights }
    }

    /// A copy of these members without any load.
    pub fn emptied(&self) -> Load {
        Load::new(self.weights.clone())
    }

    fn members(&self) -> usize {
        self.counts.len()
    }

    pub fn add(&mut self, member: usize) {
        self.counts[member] += 1;
    }

    pub fn remove(&mut self, member: usize) {
        self.counts[member] -= 1;
    }

    /// Compares the loads of two members relative to their weights, after adding `more` to each.
    pub fn compare(&self, left: usize, right: usize, more: u64) -> Ordering {
        let share = |a: usize, b: usize| u128::from(self.counts[a] + more) * u128::from(self.weights[b]);
        share(left, right).cmp(&share(right, left))
    }

    /// True if moving one shard makes the load more even: relative to its weight, `to` then still
    /// carries less than `from` did.
    fn evens(&self, from: usize, to: usize) -> bool {
        let before = u128::from(self.counts[from]) * u128::from(self.weights[to]);
        before > u128::from(self.counts[to] + 1) * u128::from(self.weights[from])
    }

    /// Returns the handovers that take load from a member with the most and give it to one with the
    /// least, by the cheapest chain of steps. Returns `None` if the load cannot get more even. Each
    /// such change lowers the sum of squares, so a caller that carries them out in a loop comes to
    /// an end.
    pub fn relief(&self, steps: &Steps) -> Option<Vec<Handover>> {
        let mut donors: Vec<usize> = (0..self.members()).collect();
        donors.sort_by(|left, right| self.compare(*right, *left, 0));
        donors.chunk_by(|left, right| self.compare(*left, *right, 0).is_eq()).find_map(|heaviest| {
            let chains: Vec<Chains> = heaviest.iter().map(|donor| Chains::from(*donor, steps)).collect();
            let mut best: Option<(&Chains, usize)> = None;
            for chains in &chains {
                let reached = (0..self.members())
                    .filter(|to| chains.costs[*to].is_some() && self.evens(chains.start, *to));
                for to in reached {
                    let better = best.is_none_or(|(best_chains, best_to)| {
                        let lighter = self.compare(to, best_to, 1);
                        lighter.then_with(|| chains.costs[to].cmp(&best_chains.costs[best_to])).is_lt()
                    });
                    if better {
                        best = Some((chains, to));
                    }
                }
            }

            best.map(|(chains, to)| chains.handovers(to))
        })
    }
}

/// The cheapest chain of steps from one member to each that can be reached.
struct Chains {
    start: usize,
    /// Cost and number of steps.
    costs: Vec<Option<(u32, u32)>>,
    /// The previous member of the chain, and the shard that it hands over.
    last: Vec<Option<(usize, usize)>>,
}

impl Chains {
    fn from(start: usize, steps: &Steps) -> Chains {
        let members = steps.len();
        let mut chains = Chains { start, costs: vec![None; members], last: vec![None; members] };
        chains.costs[start] = Some((0, 0));

        let mut done = vec![false; members];
        let nearest = |chains: &Chains, done: &[bool]| {
            let open = (0..members).filter(|member| !done[*member]);
            open.filter_map(|member| Some((chains.costs[member]?, member))).min()
        };

        while let Some(((cost, length), from)) = nearest(&chains, &done) {
            done[from] = true;
            for (to, step) in steps[from].iter().enumerate() {
                let Some(step) = *step else { continue };
                if done[to] {
                    continue;
                }
                let candidate = (cost + step.cost, length + 1);
                if chains.costs[to].is_none_or(|known| candidate < known) {
                    chains.costs[to] = Some(candidate);
                    chains.last[to] = Some((from, step.shard));
                }
            }
        }
        chains
    }

    /// The chain to a member, last handover first.
    fn handovers(&self, mut to: usize) -> Vec<Handover> {
        let mut handovers = Vec::new();
        while let Some((from, shard)) = self.last[to] {
            handovers.push(Handover { shard, from, to });
            to = from;
        }
        handovers
    }
}
