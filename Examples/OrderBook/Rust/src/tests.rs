//! The order book alone, for determinism, and in a simulated cluster.
use crate::book::*;
use trireme::testing::{simulate, Member, Test, TestOptions};
use trireme::Failure;

fn submit(test: &mut Test<Book>, session: u64, order: [u64; 4]) -> Result<[u64; 3], Failure> {
    Ok(decode(&test.submit_in(session, encode(order))?[..])?)
}
fn submit_any(test: &mut Test<Book>, session: u64) -> Result<[u64; 3], Failure> {
    let order = [test.random() % 2, 95 + test.random() % 10, 1 + test.random() % 20, 0];
    submit(test, session, order)
}

#[test]
fn the_best_price_trades_first_and_only_its_owner_cancels() -> Result<(), Failure> {
    let test = &mut Test::new(&TestOptions::default(), |_| Book::default())?;
    let (ada, bob) = (test.open_session(Some("ada"))?, test.open_session(Some("bob"))?);
    for price in [101, 100] {
        submit(test, ada, [SELL, price, 5, 0])?;
    }
    assert_eq!(submit(test, bob, [BUY, 101, 7, 0])?, [DONE, 3, 7]);
    assert_eq!(test.events(), [encode([2, 3, 100, 5]), encode([1, 3, 101, 2])]);
    test.snapshot()?;
    assert_eq!(submit(test, bob, [SELL, 101, 0, 1])?[0], NOT_YOURS);
    assert_eq!(submit(test, ada, [SELL, 101, 0, 1])?[0], DONE);
    assert_eq!(test.read([])?, encode([0, 0]));
    Ok(())
}

#[test]
fn it_is_deterministic() -> Result<(), Failure> {
    let test = &mut Test::new(&TestOptions::default(), |_| Book::default())?;
    let ada = test.open_session(Some("ada"))?;
    for _ in 0..100 {
        submit_any(test, ada)?;
    }
    Ok(test.check_determinism(true)?)
}

#[test]
fn each_fill_is_one_trade_under_faults() -> Result<(), trireme::Error> {
    let body = |cluster: &mut Test<Book>| {
        let (ada, mut filled, mut traded) = (cluster.open_session(Some("ada"))?, 0, 0);
        for number in 0..40 {
            if number == 20 {
                cluster.kill(Member::Sequencer)?;
            }
            filled += submit_any(cluster, ada)?[2];
        }
        cluster.settle()?;
        for event in cluster.events() {
            traded += decode::<4>(&event[..])?[3];
        }
        assert!(filled > 0 && traded == filled);
        Ok(())
    };
    simulate(&TestOptions { seeds: 10, ..TestOptions::default() }, |_| Book::default(), body)
}
