// Package story explains what led to a failure in a simulated run, and draws
// the run.
//
// A [Record] is the list of all events of a run, each with its cause (see
// [Event]). The package does not depend on the simulator, so it can explain any
// such list.
//
// # Explanations
//
// [Explain] finds out how a rule came to be broken ([Breach]). It starts at the
// event where that was noticed and walks back, from each event to its cause and
// to the event before it on the same host. This is the causal past of the
// breach, and no event outside of it can have had an influence. It has
// thousands of events. The explanation shows those that matter to the rule, by
// weights:
//
//	100  events about the terms, the indexes and the keys in question
//	 80  other changes of leaders; crashes and starts of the hosts involved
//	 70  steps of the scenario
//	 40  messages that were lost in that time
//	 10  other events, if there is room
//
// An explanation has at most 30 lines. A line shows what a host did during one
// event, and ends with the numbers of the lines that led to it:
//
//	11    0.860963  n5   receives "term 2 vote yes" from n2; leads term 2  <- 7, 9
//
// # Pictures
//
// [SVG] draws a run as a space-time diagram. [Page.HTML] makes a page of it on
// which you can step through the events. The page loads nothing from the
// network. Its script, player.js, shows a [View]; so does the site of package web.
//
//	stands        leads term 1
//	n1 ----o========#############   thin: follower, dashed: candidate, thick: leader
//	        \    /   \         x    the colour is the term
//	n2 ------\--*-----[1]------     * votes, [1] appends the entry 1
//
// A strip along a line says that the host stands still, is suspected or is declared
// dead. A row at the bottom says who holds a lock. No label covers another one: one
// that finds no room is left out, and a page shows its event under the pointer.
//
// Time is drawn to scale where events are close to each other. Longer gaps are
// cut out and marked. A picture has at most 600 events: those of a [Window] or
// of an explanation, or else the elections, crashes, cuts and requests.
package story
