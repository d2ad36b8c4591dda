package experiment

const swimDetectionNotes = `
Notes

The setup matches the paper's analysis: all periods start at the same time,
members fail at the start of a period, no messages are lost, and a failure is
detected at the end of the first period in which some member probes the failed
one. The paper's e/(e-1) = 1.582 assumes large pools and random probe targets.
Our members go through a shuffled list, as the paper's implementation does (4.3),
which is faster in small pools. "exact" is the expected value for that method, so
compare ours with it. (A shuffled list also bounds the worst-case time.)

Real members do not start their periods together. The first probe then comes
after one period on average, and its failure is known one period later.
`

const swimFalsePositivesNotes = `
Notes

q is the probability that a message arrives, and k is the number of indirect
probes. The published figures come from the paper's formula
(1-q^2) (1-q^4)^k e/(e-1), which covers the time that one detection takes. Ours
count the failed probes over the same time in a pool where all members are alive.
Features that came after the paper are disabled: Lifeguard, and TCP probes, which
datagram loss does not affect.
`

const swimLoadNotes = `
Notes

An idle member sends and receives one ping and one ack per period, and nothing
else. The paper measured the same load, constant up to 55 members.

"pings" is the paper's method, in which updates are only piggybacked on pings and
acks. The number of periods grows with the logarithm of the pool size. A member
transmits each update a limited number of times, so in a small pool some member
occasionally never receives it; "missed" counts those cases. "gossip" is the
method of memberlist and of the default configuration, in which updates are also
sent to three members five times per second. Push-pull, which is disabled here,
repairs whatever gossip misses.

The pool of 17 loses one datagram in ten at the receiver, with one indirect probe
and periods of 2 s. The paper reports that 12 members remained with suspicion and
4 without, but gives neither the duration of the run nor the suspicion timeout.
Without suspicion the pool falls apart within minutes. With it, the result
depends on the timeout: a suspicion and its refutation must cross the pool, on
pings alone, before the timeout expires. With a slightly short timeout the pool
erodes; with a slightly longer one it stays intact. (The paper's third result, 2
members, spreads updates by multicast, which we do not implement.)
`

const lifeguardNotes = `
Notes

The setup follows the paper: 128 members, some of which are slow for two minutes.
A slow member is repeatedly blocked; it then sends and receives nothing, but its
timers keep running. A false positive is a member that was never slow but is
declared failed. It is counted at the member that declares it, and is "healthy"
if that member was not slow either. Suspicion timeouts use a = 5 and b = 6. TCP
probes, which the paper does not have, are disabled. Messages and bytes are
relative to SWIM; the published ratios for Lifeguard are 1.11 and 0.98.

Differences: the paper runs more conditions (more counts of slow members and more
durations) on real machines, ten times each; we run the middle of that range.
The totals are therefore not comparable, and their ratios only roughly.

Latency is measured for one member that stops in an otherwise healthy pool, until
the first member declares it failed and until all members know. "published" is
the paper's time until all know, relative to SWIM with a = 5.
`

const massFailureNotes = `
Notes

The members stop at the same instant and send nothing more, which to the survivors
is the same as a network partition. The time is measured at one survivor, as a
leader would see it. "ours" is the median with the default settings, and "slowest"
is the worst trial. "SWIM" is the median without Lifeguard and its longer suspicion
timeouts, and with one probe per period. There are no published figures.

Three survivors cannot supply the four accusers that the shortest timeout needs.
`
