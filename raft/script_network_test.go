package raft

import (
	"fmt"
	"slices"
	"strings"

	"praetor/internal/dev/script"
)

// This file contains the script commands that deliver or drop messages.

// win implements "win n1 from=n2,n3". n1 times out and requests votes, and only the
// listed servers (by default, all) receive the request. The messages that n1 then sends
// as leader remain undelivered.
func (c *scriptCluster) win(cmd script.Command) {
	c.quiet = true
	m := c.member(cmd)
	c.timeout(cmd)
	c.drain(m)
	for delivered := true; delivered; {
		delivered = false
		for _, msg := range c.takeVotes() {
			voter := msg.To
			if voter == m.id {
				voter = msg.From
			}
			if !cmd.Has("from") || slices.Contains(strings.Split(cmd.Named["from"], ","), string(voter)) {
				c.receive(msg)
				delivered = true
			}
		}
	}
	c.quiet = false
	c.printf("%s %s in term %d", m.id, m.raft.Role(), m.raft.Term())
	c.quiet = true // do not print the leader's messages
	c.drain(m)
	c.quiet = false
}

// takeVotes removes the election messages from the network and returns them.
func (c *scriptCluster) takeVotes() (votes []Message) {
	c.network = slices.DeleteFunc(c.network, func(m Message) bool {
		switch m.Body.(type) {
		case VoteRequest, VoteResponse, StaleTerm:
			votes = append(votes, m)
			return true
		}
		return false
	})
	return votes
}

// selectMessages splits the messages in the network into those that the command selects
// and all others. "n1->n2" selects messages from n1 to n2, "n1->*" all messages from
// n1, "*->n1" all messages to n1, and "n1" both. Multiple arguments select the union.
// type=vote restricts the selection to messages whose text starts with "vote".
func (c *scriptCluster) selectMessages(cmd script.Command) (selected, others []Message) {
	for _, m := range c.network {
		matches := len(cmd.Args) == 0
		for _, a := range cmd.Args {
			from, to, hasArrow := strings.Cut(a, "->")
			if !hasArrow {
				matches = matches || string(m.From) == a || string(m.To) == a
				continue
			}
			matches = matches || (from == "*" || from == string(m.From)) && (to == "*" || to == string(m.To))
		}
		if matches && strings.HasPrefix(fmt.Sprint(m.Body), cmd.Named["type"]) {
			selected = append(selected, m)
		} else {
			others = append(others, m)
		}
	}
	return selected, others
}

// deliver delivers the selected messages in order. With times=2 it also delivers the
// messages sent in response, and so on for higher counts.
func (c *scriptCluster) deliver(cmd script.Command) {
	for range cmd.Int("times", 1) {
		var selected []Message
		selected, c.network = c.selectMessages(cmd)
		for _, m := range selected {
			c.receive(m)
		}
	}
}

func (c *scriptCluster) receive(m Message) {
	to := c.members[m.To]
	if to == nil || to.raft == nil {
		return
	}
	to.raft.Receive(c.clock(to), m)
	c.drain(to)
}

// drop discards the selected messages.
func (c *scriptCluster) drop(cmd script.Command) {
	var selected []Message
	selected, c.network = c.selectMessages(cmd)
	for _, m := range selected {
		c.printf("lost: %v", m)
	}
}

// duplicate adds a copy of each selected message to the network.
func (c *scriptCluster) duplicate(cmd script.Command) {
	selected, _ := c.selectMessages(cmd)
	c.network = append(c.network, selected...)
}

// settle implements the command "settle", which delivers messages until the network is
// empty. Messages selected by without=n3 (or without=n1->n3) are dropped instead. With
// hold=timeout-now, messages whose text starts with that prefix remain in the network.
func (c *scriptCluster) settle(cmd script.Command) {
	without := script.Command{Args: strings.Split(cmd.Named["without"], ",")}
	hold := script.Command{Named: map[string]string{"type": cmd.Named["hold"]}}
	var held []Message
	for len(c.network) > 0 {
		if cmd.Has("without") {
			_, c.network = c.selectMessages(without)
		}
		if cmd.Has("hold") {
			var more []Message
			more, c.network = c.selectMessages(hold)
			held = append(held, more...)
		}
		c.deliver(script.Command{})
	}
	c.network = held
}

// settleAll processes the effects of every server, then delivers messages until the
// network is empty.
func (c *scriptCluster) settleAll() {
	for _, id := range c.order {
		c.drain(c.members[id])
	}
	c.settle(script.Command{})
}
