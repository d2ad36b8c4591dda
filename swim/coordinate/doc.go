// Package coordinate estimates the round-trip time (RTT) between any two members. Other
// programs may import it.
//
// Measuring every pair would take too many messages. Instead, each member computes a
// network coordinate with the Vivaldi algorithm, and the distance between two
// coordinates predicts the RTT.
//
// # Use
//
//	c := coordinate.NewClient(rng)
//	err := c.Update("n2", peer, rtt)  // after each acked ping
//	local := c.Coordinate()           // send this with each ack
//	local.DistanceTo(peer)            // the predicted RTT
//
// # How it works
//
// Each member is a point in an eight-dimensional space. A measured RTT is modeled as a
// spring of that length between two points, which pushes them apart if they are too
// close and pulls them together if they are too far apart:
//
//	local                                peer
//	 o------------ distance -------------o
//	 o--------- measured RTT --------o
//	 o-->  the local point moves by a quarter of the difference, or less
//	       if its error estimate is lower than the peer's
//
// Each member moves only its own point. Coordinates need no extra messages, because the
// failure detector's pings provide the measurements (vivaldi 3).
//
//	Vec         the point; distances between points obey the triangle inequality
//	Height      the latency of the member's access link, which is part of every
//	            path and cannot be modeled by a point (vivaldi 5.4)
//	Error       the relative prediction error; the member with the larger error
//	            moves farther
//	Adjustment  a correction based on the last 20 prediction errors (residuals)
//
// All fields except Error are in seconds. The predicted RTT between a and b is
//
//	|a.Vec - b.Vec| + a.Height + b.Height + a.Adjustment + b.Adjustment
//
// The adjustments are omitted if they would make the result negative.
//
// # Invariants
//
//   - A Client's coordinate is always Valid, that is, finite and within bounds. If an
//     update would move it out of bounds, it is reset to the origin and the reset is
//     counted.
//   - A peer coordinate that is not Valid is ignored, so a NaN or infinity cannot
//     spread between members.
//   - Forget drops a peer's samples, so memory use is bounded by the number of peers
//     that the caller tracks.
//   - Products are rounded before they are added. This prevents the compiler from
//     emitting fused multiply-add instructions, so results are bit-identical on all
//     machines.
//
// # Format
//
// A coordinate is eleven IEEE 754 doubles, big-endian, 88 bytes:
//
//	0               64      72          80       88
//	+------ ... ----+-------+-----------+--------+
//	| Vec, 8 times  | Error | Adjustm.  | Height |
//	+------ ... ----+-------+-----------+--------+
//
// # Sources
//
// "vivaldi" is Dabek, Cox, Kaashoek, Morris, "Vivaldi: A Decentralized Network
// Coordinate System", SIGCOMM 2004. The median filter and gravity are from Ledlie,
// Gardner, Seltzer, "Network Coordinates in the Wild", NSDI 2007. The adjustment is
// from Lee, Zhang, Sahu, Saha, Srinivasan, "On Suitability of Euclidean Embedding for
// Host-based Network Coordinate Systems", 2010. The parameters match those of
// HashiCorp's Serf.
package coordinate
