// Asks the host that serves this page how its shards fare.

function row(shard) {
  const line = element("tr", undefined, shard.state === "elsewhere" ? "gone" : "");
  line.id = `shard-${shard.shard}`;
  const name = element(shard.page ? "a" : "span", `Shard ${shard.shard}`);
  if (shard.page) name.href = shard.page;
  const first = element("td");
  first.append(name);
  const kind = { ready: "good", elsewhere: "" }[shard.state] ?? "bad";
  const state = element("td");
  state.append(element("div", shard.state === "ready" ? "ready" : shard.summary.replace(/^is /, ""), kind));
  if (shard.locks) state.append(element("div", shard.locks));
  state.append(...shard.warnings.map((warning) => element("div", warning, "bad")));
  const figure = (value) => element("td", value === null ? "" : whole(value));
  line.append(
    first,
    element("td", shard.ranges),
    element("td", shard.role ?? ""),
    element("td", shard.members === null ? "" : `${shard.membersHeard} of ${shard.members}`, shard.membersHeard < shard.members ? "bad" : ""),
    figure(shard.executedCommandsPerSecond),
    figure(shard.executedSlot),
    state
  );
  return line;
}

function show(host) {
  const own = host.shards.filter((shard) => shard.state !== "elsewhere");
  const ready = own.filter((shard) => shard.state === "ready").length;
  byId("headline").textContent = `Host ${host.host}: ${ready} of ${own.length} shards are ready`;
  byId("source").textContent = `Cluster ${host.clusterID}, as this host sees it at ${clock(Date.now() / 1000)}`;
  document.title = `${ready}/${own.length} shards, Trireme`;
  byId("shards").classList.remove("gone");
  byId("shards").replaceChildren(...host.shards.map(row));
  byId("cluster").hidden = !host.directory;
  byId("directory").replaceChildren(...(host.directory ?? []).map((line) => element("div", `${line[0].toUpperCase()}${line.slice(1)}.`)));
  byId("no-events").hidden = host.events.length > 0;
  byId("log").hidden = host.events.length === 0;
  byId("events").replaceChildren(
    ...host.events.reverse().map((event) => {
      const line = element("tr");
      line.append(element("td", clock(event.seconds)), element("td", `host ${host.host}`), element("td", event.text, event.isWarning ? "bad" : ""));
      return line;
    })
  );
}

function fade(headline) {
  byId("headline").textContent = headline;
  byId("shards").classList.add("gone");
}

follow(
  "/status",
  show,
  () => fade("This host does not answer any more"),
  () => fade("This host does not admit you any more: reload the page to log in again")
);
