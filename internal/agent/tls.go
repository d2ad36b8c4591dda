package agent

import (
	"time"

	"praetor/api"
	"praetor/internal/agent/transport"
	"praetor/internal/agent/trust"
	"praetor/swim"
	"praetor/swim/keyring"
)

// newTrust loads the agent's certificates. The gossip pools do not exist yet, so the
// policy accesses them through functions, which are not called until the first
// connection.
func (a *Agent) newTrust() (*trust.Policy, error) {
	lan := trust.Pool{Keys: a.gossipGuard.Keys, Members: func() []swim.Member { return a.lan.Members() }}
	wanPool := trust.Pool{
		Keys: func() []keyring.Key {
			if !a.inWAN() {
				return nil
			}
			return a.server.federation.Pool.Guard.Keys()
		},
		Members: func() []swim.Member {
			if !a.inWAN() {
				return nil
			}
			return a.server.federation.KnownServers()
		},
	}
	return trust.New(a.cfg, lan, wanPool, a.log)
}

// dialer returns a Dialer for connecting to other agents' server ports.
func (a *Agent) dialer(handshake transport.Handshaker) transport.Dialer {
	return transport.Dialer{Network: a.opts.Network, Handshake: handshake, Credentials: a.trust.Credentials}
}

// withTLSTag adds trust.Tag to tags if the agent has a gossip key. The tag tells other
// agents that this one can prove possession of the key in a TLS handshake.
func (a *Agent) withTLSTag(tags map[string]string) map[string]string {
	if a.gossipGuard.HasKeys() {
		tags[trust.Tag] = "1"
	}
	return tags
}

// addTLSMetrics adds the seconds until the certificates expire, and whether the server
// port accepts unauthenticated peers. The first metric has the same name as in Consul.
func (a *Agent) addTLSMetrics(m *api.Metrics) {
	gauge := func(name string, v float64) { m.Gauges = append(m.Gauges, api.Gauge{Name: name, Value: v}) }
	cert, ca := a.trust.Expiry()
	if !cert.IsZero() {
		gauge("consul.agent.tls.cert.expiry", time.Until(cert).Seconds())
	}
	if !ca.IsZero() {
		gauge("consul.agent.tls.ca.expiry", time.Until(ca).Seconds())
	}
	if a.server != nil {
		gauge("consul.server.port_open", map[bool]float64{true: 1}[a.trust.Rule() == trust.Rule{}])
	}
}
