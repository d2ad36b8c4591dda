package conformance

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

func TestKV(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		kv, prefix := c.KV(), "kv/"+a.name+"/"
		_, err := kv.Put(&api.KVPair{Key: prefix + "a", Value: []byte{0, 255}, Flags: 1 << 63}, nil)
		expect(t, "Put", true, err)
		pair, meta, err := kv.Get(prefix+"a", nil)
		expect(t, "Get", err == nil && pair != nil && slices.Equal(pair.Value, []byte{0, 255}) && pair.Flags == 1<<63, err)
		expect(t, "QueryMeta", err == nil && meta.LastIndex >= pair.ModifyIndex && meta.KnownLeader, err)
		missing, meta, err := kv.Get(prefix+"none", nil)
		expect(t, "Get of a missing key", missing == nil && meta.LastIndex > 0, err)
		for mode, o := range map[string]*api.QueryOptions{"stale": {AllowStale: true}, "consistent": {RequireConsistent: true}} {
			_, _, err = kv.Get(prefix+"a", o)
			expect(t, "Get "+mode, true, err)
		}
		ok, _, err := kv.CAS(&api.KVPair{Key: prefix + "a", Value: []byte("2"), ModifyIndex: 1}, nil)
		expect(t, "CAS with a stale index", !ok, err)
		ok, _, err = kv.CAS(&api.KVPair{Key: prefix + "a", Value: []byte("2"), ModifyIndex: pair.ModifyIndex}, nil)
		expect(t, "CAS", ok, err)
		ok, _, err = kv.CAS(&api.KVPair{Key: prefix + "b/c", Value: []byte("2")}, nil)
		expect(t, "CAS that creates a key", ok, err)
		keys, _, err := kv.Keys(prefix, "/", nil)
		expect(t, "Keys", slices.Equal(keys, []string{prefix + "a", prefix + "b/"}), err)
		list, meta, err := kv.List(prefix, nil)
		expect(t, "List", len(list) == 2, err)

		go func() { _, _ = kv.Put(&api.KVPair{Key: prefix + "new"}, nil) }()
		list, _, err = kv.List(prefix, &api.QueryOptions{WaitIndex: meta.LastIndex, WaitTime: 10 * time.Second})
		expect(t, "blocking List", len(list) == 3, err)

		ok, _, err = kv.DeleteCAS(&api.KVPair{Key: prefix + "a", ModifyIndex: 1}, nil)
		expect(t, "DeleteCAS", !ok, err)
		_, err = kv.Delete(prefix+"a", nil)
		expect(t, "Delete", true, err)
		_, err = kv.DeleteTree(prefix, nil)
		expect(t, "DeleteTree", true, err)
		list, _, err = kv.List(prefix, nil)
		expect(t, "List after DeleteTree", len(list) == 0, err)
	})
}

func TestSessionsHoldKeys(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		s, kv, key := c.Session(), c.KV(), "held/"+a.name
		id, _, err := s.Create(&api.SessionEntry{
			Name: "mine", TTL: "10s", LockDelay: time.Millisecond, Behavior: api.SessionBehaviorDelete,
		}, nil)
		if !expect(t, "Create", id != "", err) {
			return
		}
		e, _, err := s.Info(id, nil)
		expect(t, "Info", e != nil && e.Name == "mine" && e.TTL == "10s" && e.LockDelay == time.Millisecond && e.Node == a.name &&
			slices.Equal(e.NodeChecks, []string{"serfHealth"}), err)
		e, _, err = s.Renew(id, nil)
		expect(t, "Renew", e != nil && e.ID == id, err)
		nodeSessions, _, err := s.Node(a.name, nil)
		expect(t, "Node", slices.ContainsFunc(nodeSessions, func(e *api.SessionEntry) bool { return e.ID == id }), err)
		all, _, err := s.List(nil)
		expect(t, "List", slices.ContainsFunc(all, func(e *api.SessionEntry) bool { return e.ID == id }), err)

		other, _, err := s.CreateNoChecks(&api.SessionEntry{}, nil)
		expect(t, "CreateNoChecks", other != "", err)
		ok, _, err := kv.Acquire(&api.KVPair{Key: key, Value: []byte("x"), Session: id}, nil)
		expect(t, "Acquire", ok, err)
		ok, _, err = kv.Acquire(&api.KVPair{Key: key, Session: other}, nil)
		expect(t, "Acquire of a key held by another session", !ok, err)
		pair, _, err := kv.Get(key, nil)
		expect(t, "holder", pair != nil && pair.Session == id && pair.LockIndex == 1, err)
		ok, _, err = kv.Release(&api.KVPair{Key: key, Session: other}, nil)
		expect(t, "Release of a key held by another session", !ok, err)
		ok, _, err = kv.Release(&api.KVPair{Key: key, Value: []byte("y"), Session: id}, nil)
		expect(t, "Release", ok, err)
		_, _, err = kv.Acquire(&api.KVPair{Key: key, Session: id}, nil)
		expect(t, "Acquire again", true, err)
		for _, id := range []string{id, other} {
			_, err = s.Destroy(id, nil)
			expect(t, "Destroy", true, err)
		}
		pair, _, err = kv.Get(key, nil)
		expect(t, "key deleted along with its session", pair == nil, err)
		e, _, err = s.Info(id, nil)
		expect(t, "Info of a destroyed session", e == nil, err)
		e, _, err = s.Renew(id, nil)
		expect(t, "Renew of a destroyed session", e == nil, err)
		if err := s.RenewPeriodic("10s", id, nil, make(chan struct{})); err != api.ErrSessionExpired {
			t.Errorf("RenewPeriodic() of a destroyed session = %v, want ErrSessionExpired", err)
		}
		_, _, err = kv.Acquire(&api.KVPair{Key: key, Session: id}, nil)
		expect(t, "Acquire with a destroyed session", errContains(err, "invalid session"), nil)
	})
}

func TestLocks(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		l, err := c.LockOpts(&api.LockOptions{Key: "lock/" + a.name, Value: []byte(a.name), SessionTTL: "10s", MonitorRetries: 3})
		expect(t, "LockOpts", true, err)
		lost, err := l.Lock(nil)
		if !expect(t, "Lock", lost != nil, err) {
			return
		}
		second, _ := c.LockOpts(&api.LockOptions{Key: "lock/" + a.name, LockTryOnce: true, LockWaitTime: 100 * time.Millisecond})
		ch, err := second.Lock(nil)
		expect(t, "Lock held by another client", ch == nil, err)
		expect(t, "Destroy while in use", second.Destroy() == api.ErrLockInUse, nil)
		expect(t, "Unlock", true, l.Unlock())
		<-lost
		ch, err = second.Lock(nil)
		expect(t, "Lock after Unlock", ch != nil, err)
		expect(t, "Unlock", true, second.Unlock())
		expect(t, "Destroy", true, l.Destroy())
		if keyLock, err := c.LockKey("lock/" + a.name); expect(t, "LockKey", err == nil, err) {
			_, err := keyLock.Lock(nil)
			expect(t, "Lock", true, err)
			_, err = c.KV().DeleteTree("lock/"+a.name, nil)
			expect(t, "DeleteTree", true, err)
		}

		sem, err := c.SemaphorePrefix("sem/"+a.name, 2)
		expect(t, "SemaphorePrefix", true, err)
		lost, err = sem.Acquire(nil)
		expect(t, "Acquire", lost != nil, err)
		secondSem, err := c.SemaphoreOpts(&api.SemaphoreOptions{Prefix: "sem/" + a.name, Limit: 2, SessionTTL: "10s"})
		expect(t, "SemaphoreOpts", true, err)
		_, err = secondSem.Acquire(nil)
		expect(t, "Acquire of the second slot", true, err)
		thirdSem, _ := c.SemaphoreOpts(&api.SemaphoreOptions{
			Prefix: "sem/" + a.name, Limit: 2, SemaphoreTryOnce: true, SemaphoreWaitTime: 100 * time.Millisecond,
		})
		ch, err = thirdSem.Acquire(nil)
		expect(t, "Acquire of a third slot", ch == nil, err)
		expect(t, "Release", true, sem.Release())
		expect(t, "Release", true, secondSem.Release())
		expect(t, "Destroy", true, secondSem.Destroy())
	})
}

func TestTxn(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		key, node := "txn/"+a.name, "txn-"+a.name
		session, _, err := c.Session().CreateNoChecks(&api.SessionEntry{TTL: "10s"}, nil)
		expect(t, "session", true, err)
		ok, resp, _, err := c.Txn().Txn(api.TxnOps{
			{KV: &api.KVTxnOp{Verb: api.KVSet, Key: key, Value: []byte("1"), Flags: 7}},
			{KV: &api.KVTxnOp{Verb: api.KVLock, Key: key, Value: []byte("2"), Session: session}},
			{KV: &api.KVTxnOp{Verb: api.KVCheckSession, Key: key, Session: session}},
			{KV: &api.KVTxnOp{Verb: api.KVUnlock, Key: key, Value: []byte("2"), Session: session}},
			{KV: &api.KVTxnOp{Verb: api.KVCheckNotExists, Key: key + "/none"}},
			{KV: &api.KVTxnOp{Verb: api.KVGetTree, Key: key}},
			{Node: &api.NodeTxnOp{Verb: api.NodeSet, Node: api.Node{Node: node, Address: "10.9.9.9", Meta: map[string]string{"a": "b"}}}},
			{
				Service: &api.ServiceTxnOp{
					Verb: api.ServiceSet, Node: node, Service: api.AgentService{ID: "w1", Service: "txnweb", Port: 80, Tags: []string{"x"}},
				},
			},
			{Check: &api.CheckTxnOp{Verb: api.CheckSet, Check: api.HealthCheck{Node: node,
				CheckID: "c1", Name: "c", Status: "passing", ServiceID: "w1",
				Definition: api.HealthCheckDefinition{TCP: "10.9.9.9:80", IntervalDuration: time.Second}}}},
			{Node: &api.NodeTxnOp{Verb: api.NodeGet, Node: api.Node{Node: node}}},
			{Service: &api.ServiceTxnOp{Verb: api.ServiceGet, Node: node, Service: api.AgentService{ID: "w1"}}},
			{Check: &api.CheckTxnOp{Verb: api.CheckGet, Check: api.HealthCheck{Node: node, CheckID: "c1"}}},
		}, nil)
		if expect(t, "Txn", ok, err) {
			last := resp.Results[len(resp.Results)-3:]
			expect(t, "Results", last[0].Node.Node == node && last[0].Node.Meta["a"] == "b" && last[1].Service.Port == 80 &&
				last[2].Check.Status == "passing", nil)
		} else if resp != nil {
			for _, e := range resp.Errors {
				t.Logf("operation %d: %s", e.OpIndex, e.What)
			}
		}
		ok, resp, _, err = c.Txn().Txn(api.TxnOps{
			{KV: &api.KVTxnOp{Verb: api.KVDeleteTree, Key: key}},
			{KV: &api.KVTxnOp{Verb: api.KVCAS, Key: key, Index: 1}},
			{Node: &api.NodeTxnOp{Verb: api.NodeDelete, Node: api.Node{Node: "no-" + node}}},
		}, nil)
		expect(t, "Txn that rolls back", !ok && len(resp.Errors) > 0 && resp.Errors[0].OpIndex == 1 && len(resp.Results) == 0, err)
		pair, _, err := c.KV().Get(key, nil)
		if !expect(t, "Txn rolled back", pair != nil && string(pair.Value) == "2", err) {
			return
		}
		ok, kvResp, _, err := c.KV().Txn(api.KVTxnOps{
			{Verb: api.KVGet, Key: key}, {Verb: api.KVCheckIndex, Key: key, Index: pair.ModifyIndex}, {Verb: api.KVDelete, Key: key},
		}, nil)
		expect(t, "KV Txn", ok && len(kvResp.Results) > 0 && string(kvResp.Results[0].Value) == "2", err)
		ok, _, _, err = c.Txn().Txn(api.TxnOps{
			{Check: &api.CheckTxnOp{Verb: api.CheckDelete, Check: api.HealthCheck{Node: node, CheckID: "c1"}}},
			{Service: &api.ServiceTxnOp{Verb: api.ServiceDelete, Node: node, Service: api.AgentService{ID: "w1"}}},
			{Node: &api.NodeTxnOp{Verb: api.NodeDelete, Node: api.Node{Node: node}}},
		}, nil)
		expect(t, "Txn of deletes", ok, err)
		_, err = c.Session().Destroy(session, nil)
		expect(t, "Destroy", true, err)
		_, _, _, err = c.Txn().Txn(make(api.TxnOps, 0), nil)
		expect(t, "empty Txn", true, err)
		many := api.TxnOps{}
		for i := range 129 {
			many = append(many, &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVGet, Key: fmt.Sprint(i)}})
		}
		_, _, _, err = c.Txn().Txn(many, nil)
		expect(t, "Txn with 129 operations", err != nil, nil)
	})
}
