//! A limit order book for one instrument, by price and then by time. The example's README.md has its messages.
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use trireme::{Command, Failure, Query, SnapshotWriter, StateMachine};

pub const BUY: u64 = 0;
pub const SELL: u64 = 1;
pub const DONE: u64 = 0;
pub const MALFORMED: u64 = 1;
pub const NOT_YOURS: u64 = 2;

pub fn encode<const N: usize>(words: [u64; N]) -> Vec<u8> {
    words.map(u64::to_le_bytes).concat()
}
pub fn decode<const N: usize>(mut source: impl Read) -> io::Result<[u64; N]> {
    let mut words = [[0; 8]; N];
    words.iter_mut().try_for_each(|word| source.read_exact(word))?;
    Ok(words.map(u64::from_le_bytes))
}

/// The rank of an order's price, and its ID. A side's best order comes first.
type Key = (u64, u64);

/// It also turns a rank back into its price.
fn rank(side: u64, price: u64) -> u64 {
    match side {
        BUY => !price,
        _ => price,
    }
}
/// An order's part of the digest, which follows each change, and so costs nothing for a large book.
fn weight((rank, id): Key, quantity: u64) -> u64 {
    ((rank.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(id) << 1) + 1).wrapping_mul(quantity)
}

#[derive(Default)]
struct Resting {
    quantity: u64,
    owner: Vec<u8>,
}

#[derive(Default)]
pub struct Book {
    sides: [BTreeMap<Key, Resting>; 2],
    last_id: u64,
    sum: u64,
}

impl Book {
    fn first(&self, side: u64) -> Option<Key> {
        self.sides[side as usize].keys().next().copied()
    }
    fn best(&self, side: u64) -> u64 {
        self.first(side).map_or(0, |key| rank(side, key.0))
    }

    fn place(&mut self, side: u64, price: u64, quantity: u64, command: &mut Command) -> [u64; 3] {
        self.last_id += 1;
        let (id, other, mut left) = (self.last_id, 1 - side, quantity);
        while let Some(key) = self.first(other).filter(|key| left > 0 && key.0 <= rank(other, price)) {
            let traded = self.remove(other, key, left);
            command.emit(&encode([key.1, id, rank(other, key.0), traded]));
            left -= traded;
        }
        if left > 0 {
            self.add(side, (rank(side, price), id), left, command.user().unwrap_or_default().into());
        }
        [DONE, id, quantity - left]
    }
    fn cancel(&mut self, side: u64, key: Key, user: &str) -> [u64; 3] {
        if self.sides[side as usize].get(&key).map(|order| &order.owner[..]) != Some(user.as_bytes()) {
            return [NOT_YOURS, key.1, 0];
        }
        self.remove(side, key, u64::MAX);
        [DONE, key.1, 0]
    }
    fn add(&mut self, side: u64, key: Key, quantity: u64, owner: Vec<u8>) {
        self.sides[side as usize].insert(key, Resting { quantity, owner });
        self.sum = self.sum.wrapping_add(weight(key, quantity));
    }
    /// Returns how much of the order it has taken.
    fn remove(&mut self, side: u64, key: Key, most: u64) -> u64 {
        let order = self.sides[side as usize].entry(key).or_default();
        let quantity = order.quantity.min(most);
        order.quantity -= quantity;
        if order.quantity == 0 {
            self.sides[side as usize].remove(&key);
        }
        self.sum = self.sum.wrapping_sub(weight(key, quantity));
        quantity
    }
}

impl StateMachine for Book {
    /// Nobody bids as much as somebody else asks.
    const INVARIANT: Option<fn(&Self) -> bool> = Some(|book| book.best(SELL) == 0 || book.best(BUY) < book.best(SELL));

    fn apply(&mut self, data: &[u8], command: &mut Command) {
        let report = match decode(data).ok().filter(|&[side, price, _, _]| data.len() == 32 && side <= SELL && price > 0) {
            Some([side, price, quantity, 0]) => self.place(side, price, quantity, command),
            Some([side, price, _, id]) => self.cancel(side, (rank(side, price), id), command.user().unwrap_or_default()),
            None => [MALFORMED, 0, 0],
        };
        command.reply(&encode(report));
    }
    fn answer(&self, _: &[u8], query: &mut Query) {
        query.reply(&encode([self.best(BUY), self.best(SELL)]));
    }

    fn digest(&self) -> u64 {
        self.sum.wrapping_add(self.last_id)
    }
    fn snapshot(&self, writer: &mut SnapshotWriter) -> Result<(), Failure> {
        writer.write_all(&encode([self.last_id]))?;
        for side in [BUY, SELL] {
            for (key, order) in &self.sides[side as usize] {
                writer.write_all(&encode([side, key.0, key.1, order.quantity, order.owner.len() as u64]))?;
                writer.write_all(&order.owner)?;
            }
        }
        Ok(())
    }
    fn restore(&mut self, mut data: &[u8], _version: u32) -> Result<(), Failure> {
        let [last_id] = decode(&mut data)?;
        *self = Self { last_id, ..Self::default() };
        while !data.is_empty() {
            let [side, rank, id, quantity, owner_bytes] = decode(&mut data)?;
            let owner = data.get(..owner_bytes as usize).ok_or("the snapshot is cut short")?;
            self.add(side & 1, (rank, id), quantity, owner.into());
            data = &data[owner.len()..];
        }
        Ok(())
    }
}
