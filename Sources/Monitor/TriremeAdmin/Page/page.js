// Asks the replica that serves this page how the cluster fares, once a second.

const HISTORY = 120;
const history = new Map();
let latest = [];

// The page of a shard is below /shards/N.
const [base, shard] = location.pathname.match(/^\/shards\/(\d+)/) ?? [""];
if (base) {
  byId("host").hidden = false;
  for (const link of document.querySelectorAll("#routes a")) link.pathname = base + link.pathname;
}

function duration(microseconds) {
  if (microseconds === null || microseconds === undefined) return "–";
  if (microseconds < 1000) return `${microseconds.toPrecision(3)} µs`;
  if (microseconds < 1e6) return `${(microseconds / 1000).toPrecision(3)} ms`;
  return `${(microseconds / 1e6).toPrecision(3)} s`;
}

// Commands a second of the last two minutes.
function spark(id) {
  const points = history.get(id);
  const space = "http://www.w3.org/2000/svg";
  const picture = document.createElementNS(space, "svg");
  const width = Math.max(20, points.length - 1);
  picture.setAttribute("viewBox", `0 0 ${width} 30`);
  picture.setAttribute("preserveAspectRatio", "none");
  picture.setAttribute("class", "spark");
  picture.setAttribute("role", "img");
  picture.setAttribute("aria-label", "commands and reads a second in the last two minutes");
  const most = Math.max(1, ...points);
  const line = document.createElementNS(space, "polyline");
  line.setAttribute("class", "l a");
  line.setAttribute("vector-effect", "non-scaling-stroke");
  line.setAttribute("points", points.map((y, x) => `${x + width + 1 - points.length},${29 - (28 * y) / most}`).join(" "));
  picture.append(line);
  return picture;
}

function figures(status) {
  const list = element("dl");
  const add = (name, value) => {
    const pair = element("div");
    pair.append(element("dt", name), element("dd", value));
    list.append(pair);
  };
  add("commands executed/s", whole(status.executedCommandsPerSecond));
  add("of its own clients/s", whole(status.ownCommandsPerSecond));
  add("latency p50", duration(status.answerMicroseconds.p50));
  add("latency p99", duration(status.answerMicroseconds.p99));
  // A replica of an older release reports no reads.
  add("reads/s", whole(status.readsPerSecond ?? 0));
  add("read rounds/s", whole(status.readRoundsPerSecond ?? 0));
  add("read p50", duration(status.readMicroseconds?.p50));
  add("read p99", duration(status.readMicroseconds?.p99));
  add("last slot decided", whole(status.commitIndex));
  add("last slot executed", whole(status.executedSlot));
  add("its lane: batches in flight", whole(status.ownBatchesInFlight));
  add("disk write p50", duration(status.diskMicroseconds.p50));
  add("suspicion timeout", duration(status.suspicionTimeoutNanoseconds / 1000 || null));
  return list;
}

function card(member) {
  const status = member.status;
  const box = element("figure", undefined, status ? "replica" : "replica gone");
  box.id = `replica-${member.id}`;
  const isVoter = (member.role ?? "voter") === "voter";
  // A replica that has just started, or another version's, may have no figures.
  if (!status?.answerMicroseconds) {
    box.append(element("h3", `Replica ${member.id}` + (isVoter ? "" : `: ${member.role}`)));
    box.append(element("p", status?.reason ?? member.reason, !status && member.isHeard ? "dim" : "bad"));
    return box;
  }
  let role = status.role === "observer" ? "non-voting" : status.role;
  if (!isVoter) role = status.role === "sequencer" ? `${member.role}, sequencer` : member.role;
  box.append(element("h3", `Replica ${member.id}: ${role}`));
  box.append(element("p", status.isReady ? "ready" : `not ready: ${status.reason}`, status.isReady ? "good" : "bad"));
  for (const other of status.members ?? []) {
    if (other.isDeaf) box.append(element("p", `replica ${other.id} does not hear it`, "bad"));
    if (other.isSlow) box.append(element("p", `it finds replica ${other.id} slow`, "bad"));
  }
  for (const alarm of status.alarms ?? []) box.append(element("p", alarm, "bad"));
  box.append(figures(status), spark(member.id), element("p", status.binds, "dim"));
  return box;
}

function refusals(members) {
  const reasons = new Map();
  for (const member of members) {
    for (const refusal of member.status?.refused ?? []) {
      if (!reasons.has(refusal.reason)) reasons.set(refusal.reason, new Map());
      reasons.get(refusal.reason).set(member.id, refusal.count);
    }
  }
  byId("none-refused").hidden = reasons.size > 0;
  if (reasons.size === 0) return byId("refused").replaceChildren();
  const heads = [...members.map((member) => `replica ${member.id}`), "reason"];
  const rows = [...reasons].map(([reason, counts]) => [...members.map((member) => whole(counts.get(member.id) ?? 0)), reason]);
  byId("refused").replaceChildren(table(heads, rows));
}

function table(heads, rows) {
  const made = element("table");
  made.createTHead().insertRow().append(...heads.map((head) => element("th", head)));
  const body = made.createTBody();
  for (const cells of rows) body.insertRow().append(...cells.map((cell) => element("td", cell)));
  return made;
}

// All replicas execute the same commands, so the figures of one are enough: this one's, unless it is a witness.
function service(cluster) {
  const members = cluster.members.filter((member) => member.status?.service);
  const member = members.find((member) => member.id === cluster.replica) ?? members[0];
  byId("service").hidden = !member;
  if (!member) return;
  const { gauges, pendingTimers, commands } = member.status.service;
  byId("service-source").textContent = `At replica ${member.id}. Commands count from its start.`;
  const values = gauges.map((gauge) => [gauge.name, gauge.value?.toLocaleString("en") ?? "–"]);
  values.push(["pending timers", whole(pendingTimers)], ["open sessions", whole(member.status.sessions)]);
  byId("gauges").replaceChildren(table(["gauge", "value"], values));
  const mean = (one) => duration(one.executed ? one.nanoseconds / one.executed / 1000 : null);
  const rows = commands.map((one) => [one.case, whole(one.executed), whole(one.refused), mean(one)]);
  byId("commands").replaceChildren(table(["command", "executed", "refused", "mean time"], rows));
}

function events(members) {
  const all = members.flatMap((member) => (member.status?.events ?? []).map((event, place) => ({ ...event, place, id: member.id })));
  all.sort((a, b) => b.seconds - a.seconds || b.place - a.place);
  byId("events").replaceChildren(
    ...all.slice(0, 40).map((event) => {
      const row = element("tr");
      row.append(
        element("td", clock(event.seconds)),
        element("td", `replica ${event.id}`),
        element("td", event.text, event.isWarning ? "bad" : "")
      );
      return row;
    })
  );
}

function show(cluster) {
  const members = cluster.members;
  latest = members;
  const ready = members.filter((member) => member.status?.isReady).length;
  // A witness has no clients.
  const state = members.some((member) => member.role === "witness") ? "are ready" : "serve their clients";
  const unasked = members.filter((member) => !member.status && member.isHeard).length;
  byId("headline").textContent =
    (base ? `Shard ${shard}: ` : "") +
    (ready === members.length ? `All ${members.length} replicas ${state}` : `${ready} of ${members.length} replicas ${state}`) +
    (unasked ? `; ${unasked} more ${unasked === 1 ? "runs" : "run"}, but could not be asked` : "");
  byId("survival").textContent = cluster.survival;
  byId("source").textContent = `Cluster ${cluster.clusterID}, as replica ${cluster.replica} sees it at ${clock(Date.now() / 1000)}`;
  document.title = `${ready}${unasked ? `+${unasked}?` : ""}/${members.length} Trireme`;
  for (const member of members) {
    const points = history.get(member.id) ?? [];
    points.push((member.status?.executedCommandsPerSecond ?? 0) + (member.status?.readsPerSecond ?? 0));
    history.set(member.id, points.slice(-HISTORY));
  }
  byId("replicas").classList.remove("gone");
  byId("replicas").replaceChildren(...members.map(card));
  service(cluster);
  events(members);
  refusals(members);
}

function lost() {
  byId("headline").textContent = "This replica does not answer any more";
  byId("replicas").classList.add("gone");
  const note = byId("survival");
  note.textContent = "The other replicas may go on without it. ";
  for (const member of latest) {
    if (!member.page || member.page === location.origin + base) continue;
    const link = element("a", `Ask replica ${member.id}. `);
    link.href = member.page;
    note.append(link);
  }
}

function refused() {
  byId("headline").textContent = "This replica does not admit you any more";
  byId("replicas").classList.add("gone");
  byId("survival").textContent = "Reload the page to log in again.";
}

follow(`${base}/cluster`, show, lost, refused);
