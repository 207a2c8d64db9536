// A double-entry ledger for millions of accounts. With its ID, each record has 128 bytes.
import Trireme

struct Account {
    var debited: UInt128 = 0
    var credited: UInt128 = 0
    /// How far the debits may exceed the credits.
    var overdraft: UInt128
    var customer: UInt128 = 0
    var lastTransfer: UInt128 = 0
    var transferCount: UInt64 = 0
    var openedAt: UInt64 = 0
    var changedAt: UInt64 = 0
    var currency: UInt32
    var flags: UInt32 = 0
}

struct Transfer {
    var payer: UInt128
    var payee: UInt128
    var amount: UInt128
    var invoice: UInt128 = 0
    var order: UInt128 = 0
    var customer: UInt128 = 0
    var bookedAt: UInt64 = 0
    var currency: UInt32
    var flags: UInt32 = 0
}

enum Entry {
    case open(id: UInt128, currency: UInt32, overdraft: UInt128)
    case book(id: UInt128, Transfer)
}

enum Verdict { case accepted, repeated, unknownAccount, wrongCurrency, invalid, overdrawn }

enum Posting { case booked(id: UInt128, payer: UInt128, payee: UInt128, amount: UInt128) }

struct Ledger: ReplicatedService {
    typealias Event = Posting

    var accounts: LargeDictionary<UInt128, Account> = [:]
    /// By ID, so that a transfer which comes twice moves its money once.
    var transfers: LargeDictionary<UInt128, Transfer> = [:]

    mutating func execute(_ entry: Entry, in context: inout Context) -> Verdict {
        switch entry {
        case .open(let id, let currency, let overdraft):
            guard accounts[id] == nil else { return .repeated }
            guard overdraft <= UInt64.max else { return .invalid }
            accounts[id] = Account(overdraft: overdraft, openedAt: context.now, currency: currency)
        case .book(let id, var transfer):
            guard transfers[id] == nil else { return .repeated }
            // No sum of 64-bit amounts overflows 128 bits, so no client can make the additions below trap.
            guard transfer.amount <= UInt64.max, transfer.payer != transfer.payee else { return .invalid }
            guard var payer = accounts[transfer.payer], var payee = accounts[transfer.payee] else {
                return .unknownAccount
            }
            guard payer.currency == transfer.currency, payee.currency == transfer.currency else {
                return .wrongCurrency
            }
            payer.debited += transfer.amount
            payee.credited += transfer.amount
            guard payer.debited <= payer.credited + payer.overdraft else { return .overdrawn }
            transfer.bookedAt = context.now
            accounts[transfer.payer] = payer.after(transfer: id, at: context.now)
            accounts[transfer.payee] = payee.after(transfer: id, at: context.now)
            transfers[id] = transfer
            context.emit(.booked(id: id, payer: transfer.payer, payee: transfer.payee, amount: transfer.amount))
        }
        return .accepted
    }

    func prefetch(_ entry: Entry, with prefetcher: Prefetcher) {
        guard case .book(let id, let transfer) = entry else { return }
        transfers.prefetch(id, with: prefetcher)
        accounts.prefetch(transfer.payer, with: prefetcher)
        accounts.prefetch(transfer.payee, with: prefetcher)
    }

    /// The number of records.
    func answer(_: Void) -> Int { accounts.count + transfers.count }
}

extension Account {
    fileprivate func after(transfer id: UInt128, at time: UInt64) -> Account {
        var account = self
        (account.lastTransfer, account.transferCount, account.changedAt) = (id, transferCount + 1, time)
        return account
    }
}

/// The same commands, replies and events without tables. What it costs is the engine's and the client's part of a transfer.
struct Control: ReplicatedService {
    typealias Event = Posting

    var records: Int = 0

    mutating func execute(_ entry: Entry, in context: inout Context) -> Verdict {
        records += 1
        if case .book(let id, let transfer) = entry {
            context.emit(.booked(id: id, payer: transfer.payer, payee: transfer.payee, amount: transfer.amount))
        }
        return .accepted
    }

    func answer(_: Void) -> Int { records }
}
