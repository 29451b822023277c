//! Finds combinations of points, and assigns their points to lambdas.

/// Returns the number of ways to choose `k` of `n`, at most `u128::MAX`.
pub fn combinations(n: u64, k: u64) -> u128 {
    if k > n {
        return 0;
    }

    let mut count: u128 = 1;
    for i in 0..k.min(n - k) {
        // The division is exact, as always for a product of consecutive numbers.
        let Some(product) = count.checked_mul(u128::from(n - i)) else { return u128::MAX };
        count = product / (u128::from(i) + 1);
    }
    count
}

/// Calls `take` for each combination of `k` of `n` points in which every lambda finds a point, in the order
/// of their indices. The argument of `take` is the point of each lambda.
pub fn for_each_combination(
    n: usize,
    k: usize,
    matched: impl Fn(usize, usize) -> bool,
    mut take: impl FnMut(&[usize]),
) {
    // A combination has as many points as there are lambdas, so each point must match one.
    let wanted: Vec<usize> = (0..n).filter(|&point| (0..k).any(|lambda| matched(lambda, point))).collect();
    if k == 0 || wanted.len() < k {
        return;
    }

    let mut places: Vec<usize> = (0..k).collect();
    let mut rest: Vec<usize> = Vec::with_capacity(k);
    let mut chosen: Vec<usize> = Vec::with_capacity(k);
    loop {
        rest.clear();
        rest.extend(places.iter().map(|&place| wanted[place]));
        chosen.clear();
        for lambda in 0..k {
            let Some(first) = rest.iter().position(|&point| matched(lambda, point)) else { break };
            chosen.push(rest.remove(first));
        }

        if chosen.len() == k {
            take(&chosen);
        }

        // Advances the last place that can still move, and puts the ones after it right behind it.
        let Some(at) = (0..k).rev().find(|&at| places[at] != at + wanted.len() - k) else { return };
        places[at] += 1;
        for next in at + 1..k {
            places[next] = places[next - 1] + 1;
        }
    }
}
