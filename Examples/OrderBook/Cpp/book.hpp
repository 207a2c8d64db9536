// A limit order book for one instrument, by price and then by time. ../README.md has its messages.
#pragma once

#include <map>
#include <trireme.hpp>

enum : uint64_t { buy, sell };
enum : uint64_t { done, malformed, not_yours };

struct order { uint64_t side, price, quantity, cancels = 0; };
struct report { uint64_t verdict, id, filled; };
struct trade { uint64_t maker, taker, price, quantity; };
struct quote { uint64_t bid, offer; };

class book {
public:
    void apply(trireme::bytes data, trireme::command &command) {
        auto given = trireme::value_of<order>(data);
        if (!given || given->side > sell || !given->price) return command.reply(report{malformed, 0, 0});
        command.reply(given->cancels ? cancel(*given, command.user()) : match(*given, command));
    }
    void answer(trireme::bytes, trireme::query &query) const { query.reply(quote{best(buy), best(sell)}); }
    // Only tests call it: nobody bids as much as somebody else asks.
    bool invariant() const { return !best(sell) || best(buy) < best(sell); }

    uint64_t digest() const { return sum_ + last_id_; }
    void snapshot(trireme::snapshot_writer &writer) const {
        writer.write(last_id_);
        for (uint64_t side : {buy, sell}) {
            for (auto &[place, rest] : sides_[side]) {
                writer.write(stored{side, place.first, place.second, rest.quantity, rest.owner.size()});
                writer.write(rest.owner);
            }
        }
    }
    void restore(trireme::bytes data, uint32_t /* version */) {
        auto take = [&](size_t count) {
            if (count > data.size()) throw std::runtime_error("the snapshot is cut short");
            return std::exchange(data, data.subspan(count)).first(count);
        };
        *this = book{};
        last_id_ = *trireme::value_of<uint64_t>(take(8));
        while (!data.empty()) {
            auto one = *trireme::value_of<stored>(take(sizeof(stored)));
            add(one.side & 1, {one.rank, one.id}, one.quantity, trireme::text_of(take(one.owner_bytes)));
        }
    }

private:
    // The rank of its price, and its ID. A side's best order comes first.
    using key = std::pair<uint64_t, uint64_t>;
    struct resting { uint64_t quantity; std::string owner; };
    struct stored { uint64_t side, rank, id, quantity, owner_bytes; };

    // It also turns a rank back into its price.
    static uint64_t rank(uint64_t side, uint64_t price) { return side == buy ? ~price : price; }
    // Of one share in the digest, which follows each change, and so costs nothing for a large book.
    static uint64_t weight(key place) { return (place.first * 0x9e3779b97f4a7c15 + place.second) * 2 + 1; }
    uint64_t best(uint64_t side) const { return sides_[side].empty() ? 0 : rank(side, sides_[side].begin()->first.first); }

    report match(order given, trireme::command &command) {
        uint64_t id = ++last_id_, left = given.quantity, other = 1 - given.side;
        while (left && !sides_[other].empty()) {
            key place = sides_[other].begin()->first;
            if (place.first > rank(other, given.price)) break;
            uint64_t quantity = remove(other, place, left);
            command.emit(trade{place.second, id, rank(other, place.first), quantity});
            left -= quantity;
        }
        if (left) add(given.side, {rank(given.side, given.price), id}, left, command.user());
        return {done, id, given.quantity - left};
    }
    report cancel(order given, std::string_view user) {
        auto found = sides_[given.side].find({rank(given.side, given.price), given.cancels});
        if (found == sides_[given.side].end() || found->second.owner != user) return {not_yours, given.cancels, 0};
        remove(given.side, found->first, UINT64_MAX);
        return {done, given.cancels, 0};
    }
    void add(uint64_t side, key place, uint64_t quantity, std::string_view owner) {
        sides_[side][place] = {quantity, std::string(owner)};
        sum_ += weight(place) * quantity;
    }
    // Returns how much of the order it has taken.
    uint64_t remove(uint64_t side, key place, uint64_t most) {
        uint64_t &left = sides_[side][place].quantity, quantity = std::min(left, most);
        if (!(left -= quantity)) sides_[side].erase(place);
        sum_ -= weight(place) * quantity;
        return quantity;
    }

    std::map<key, resting> sides_[2];
    uint64_t last_id_ = 0, sum_ = 0;
};
