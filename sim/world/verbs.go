package world

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/sim/fault"
	"praetor/sim/history"
	"praetor/sim/internal/former"
	"praetor/sim/internal/workload"
	"praetor/sim/scenario"
)

// actions maps each verb to the function that runs its step. init adds the verbs in
// linkActions and hostActions.
var actions = map[string]func(*runner, scenario.Step) error{
	"servers":     (*runner).addServers,
	"server":      (*runner).addServer,
	"agents":      (*runner).addAgents,
	"agent":       (*runner).addAgent,
	"group":       (*runner).selectGroup,
	"datacenters": (*runner).startDatacenters,
	"join":        (*runner).join,
	"leave":       (*runner).leave,
	"resign":      eachHost(fault.Resign, wasRunning((*host).shutDown)),
	"force-leave": (*runner).forceLeave,
	"demote":      (*runner).removeServers,
	"transfer":    (*runner).transfer,

	"network":  (*runner).setNetwork,
	"link":     (*runner).setLink,
	"topology": (*runner).setTopology,
	"lose":     (*runner).lose,
	"double":   (*runner).double,
	"delay":    (*runner).delay,

	"put":         clientRequest(history.Put),
	"cas":         clientRequest(history.CAS),
	"delete":      clientRequest(history.Delete),
	"delete-cas":  clientRequest(history.DeleteCAS),
	"delete-tree": clientRequest(history.DeleteTree),
	"get":         clientRequest(history.Get),
	"list":        clientRequest(history.List),
	"txn":         clientRequest(history.Txn),
	"txn-get":     clientRequest(history.TxnGet),
	"watch":       clientRequest(history.Get),
	"repeat":      (*runner).repeat,

	"session": lockRequest(workload.LockCreate),
	"renew":   lockRequest(workload.LockRenew),
	"destroy": lockRequest(workload.LockDestroy),
	"acquire": lockRequest(workload.LockAcquire),
	"release": lockRequest(workload.LockRelease),

	"register":           (*runner).registerService,
	"deregister":         (*runner).deregisterService,
	"check":              (*runner).addCheck,
	"uncheck":            (*runner).removeCheck,
	"turn":               (*runner).setServiceStatus,
	"maintenance":        (*runner).maintenance,
	"forget":             (*runner).forget,
	"tamper":             (*runner).tamper,
	"reload":             (*runner).reload,
	"catalog-register":   (*runner).catalogRegister,
	"catalog-deregister": (*runner).catalogDeregister,
	"lookup":             (*runner).lookupStep,
	"query":              (*runner).createQuery,
	"execute":            (*runner).executeStep,

	"clients":  workloadStep((*workload.Set).StartClients),
	"lockers":  workloadStep((*workload.Set).StartLockers),
	"services": workloadStep((*workload.Set).StartServices),
	"flood":    workloadStep((*workload.Set).Flood),
	"users":    workloadStep((*workload.Set).StartUsers),
	"history":  (*runner).setHistory,
	"lookups":  workloadStep((*workload.Set).StartLookups),
	"tokens":   workloadStep((*workload.Set).StartTokens),
	"stop":     (*runner).stopClients,

	"restore": (*runner).restore,
	"fire":    (*runner).fireEvent,

	"expect":   (*runner).expect,
	"progress": (*runner).progressStep,
	"recover":  (*runner).recover,
	"quiet":    (*runner).quiet,
	"bursts":   (*runner).setBursts,
	"strict":   (*runner).enableStrict,
	"overlook": (*runner).disableInvariant,

	"wait": (*runner).wait,
	"mark": (*runner).mark,
}

func init() {
	actions["when"] = (*runner).when // set here to avoid an initialization cycle
	maps.Copy(actions, linkActions)
	maps.Copy(actions, hostActions)
}

// workloadStep returns the action for a step that package workload implements.
func workloadStep(do func(*workload.Set, scenario.Step) error) func(*runner, scenario.Step) error {
	return func(r *runner, st scenario.Step) error { return do(r.workloads(), st) }
}

// clientRequest returns the action for a single key-value request.
func clientRequest(kind history.Kind) func(*runner, scenario.Step) error {
	return func(r *runner, st scenario.Step) error { return r.runOp(st, kind) }
}

// lockRequest returns the action for a single session or lock request.
func lockRequest(kind workload.LockKind) func(*runner, scenario.Step) error {
	return func(r *runner, st scenario.Step) error { return r.lockStep(st, kind) }
}

// eachHost returns an action that injects a fault into each of the step's hosts. do
// reports whether the fault had an effect.
func eachHost(kind fault.Kind, do func(*host) bool) func(*runner, scenario.Step) error {
	return func(r *runner, st scenario.Step) error {
		inj := r.inject(kind)
		hs, err := r.selectHosts(st.Args[0])
		hadEffect := false
		for _, h := range hs {
			inj.fire()
			if do(h) {
				inj.recordEffect()
				hadEffect = true
			}
		}
		if err == nil && !hadEffect {
			r.logNoOp(st, hs)
		}
		return err
	}
}

// logNoOp logs that a step had no effect because its hosts were running when they had
// to be down, or the reverse. Without this line a reader would assume that the step
// worked. Hosts log other reasons for failure themselves.
func (r *runner) logNoOp(st scenario.Step, hs []*host) {
	needsDown := slices.Contains([]string{"restart", "replace", "rewind", "move", "wipe", "rot", "forget"}, st.Verb)
	if slices.ContainsFunc(hs, func(h *host) bool { return (h.proc == nil) == needsDown }) {
		return
	}
	reason := "no host matches " + st.Args[0]
	if len(hs) > 0 {
		reason = joinNames(hs) + map[bool]string{true: " is running", false: " is down"}[needsDown]
	}
	r.logf("--", "%s %s does nothing: %s", st.Verb, st.Args[0], reason)
}

// wasRunning returns a function that calls do and reports whether the agent was running
// beforehand.
func wasRunning(do func(*host)) func(*host) bool {
	return func(h *host) bool {
		up := h.proc != nil
		do(h)
		return up
	}
}

// mark makes the times of later steps relative to now. Random scenarios can start from
// the marks in the built-in scenarios.
func (r *runner) mark(scenario.Step) error {
	r.marks = append(r.marks, r.now)
	return nil
}

// progressStep runs the "progress" step, which checks only hosts that a "recover" step
// has recovered.
func (r *runner) progressStep(st scenario.Step) error {
	isEarlierRecover := func(s scenario.Step) bool { return s.Verb == "recover" && s.Line < st.Line }
	if len(r.quorum) == 0 && !slices.ContainsFunc(r.scenario.Steps, isEarlierRecover) {
		r.logf("--", "progress does nothing: it needs an earlier recover step")
	}
	return r.progress(st)
}

// enableStrict enables the invariants that check the protocols' internal behavior.
func (r *runner) enableStrict(scenario.Step) error {
	if len(r.hosts) > 0 || r.check.IsStrict() {
		return errors.New("strict must appear only once, before the first host starts")
	}
	r.check.Strict()
	return nil
}

// disableInvariant runs the "overlook" step. A bug often violates several invariants,
// and the first violation ends the run. Disabling that invariant exposes later
// violations, which a user is more likely to notice.
func (r *runner) disableInvariant(st scenario.Step) error {
	r.disabledRules = append(r.disabledRules, former.CurrentName(strings.Join(st.Args, " ")))
	return nil
}

// origin returns the time that step times are relative to.
func (r *runner) origin() time.Duration {
	if n := len(r.marks); n > 0 {
		return r.marks[n-1]
	}
	return 0
}

// wait lets time pass.
func (r *runner) wait(st scenario.Step) error {
	d, err := time.ParseDuration(st.Args[0])
	if err != nil {
		return err
	}
	r.run(r.now + d)
	return nil
}

// quiet stops the clients, lets time pass, and then checks the invariants that must
// hold once all faults have ended.
func (r *runner) quiet(st scenario.Step) error {
	if err := r.stopClients(st); err != nil {
		return err
	}
	if err := r.wait(st); err != nil {
		return err
	}
	if r.failed != nil {
		return nil
	}
	if r.quorumLost {
		r.trace.line(r.now, "--", "quiet: not checked, because too many disks were lost to form a quorum")
		return nil
	}
	if r.timedStepLine > 0 {
		r.trace.line(r.now, "--", "quiet: not checked, because the fault on line %d may still be active",
			r.timedStepLine)
		return nil
	}
	r.quietFor, _ = time.ParseDuration(st.Args[0]) // wait has already validated it
	r.uncheckedRules = nil
	r.check.Quiet()
	r.quietFor = 0
	if r.failed == nil {
		r.trace.line(r.now, "--", "quiet: all %schecks pass",
			map[bool]string{true: "other "}[len(r.uncheckedRules) > 0])
	}
	return nil
}

// parsePercent parses a probability such as 2.5%.
func parsePercent(s string) (fault.PPM, error) {
	var f float64
	n, ok := cutSuffix(s, '%')
	f, err := strconv.ParseFloat(n, 64)
	if err != nil || !ok || f < 0 || f > 100 {
		return 0, fmt.Errorf("%q is not a percentage", s)
	}
	return fault.PPM(math.Round(f / 100 * fault.Million)), nil
}

func cutSuffix(s string, c byte) (string, bool) {
	if s == "" || s[len(s)-1] != c {
		return s, false
	}
	return s[:len(s)-1], true
}
