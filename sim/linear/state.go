package linear

// Special versions that do not refer to a write in the history.
const (
	versionAbsent     = -1 // the key has no value
	versionUnobserved = -2 // an unobserved write with an unknown index
)

// config is a search configuration: a set of linearized operations and the resulting
// state. Equal configurations have the same continuations.
type config struct {
	done    bitSet      // the in-flight operations already linearized
	version int         // position in ops of the current value's write, or a special version
	floor   uint64      // the highest index of a write so far
	used    spareCounts // spares consumed
}

// spareCounts counts unknown, unobserved operations by their effect. Spares with the
// same effect are interchangeable, so only their number matters.
type spareCounts struct {
	puts    int
	deletes int
	creates int // compare-and-set if absent
}

// hasIndex reports whether the key's index is want, where 0 means absent.
func (s *search) hasIndex(c config, want uint64) bool {
	if want == 0 {
		return c.version == versionAbsent
	}
	return c.version >= 0 && s.index[c.version] == want
}

// apply linearizes operation i next. It reports false if the operation could not
// produce its recorded result in this state.
func (s *search) apply(c config, i int) (config, bool) {
	op := &s.ops[i]
	switch op.Kind {
	case Get:
		if op.Index == 0 {
			return c, c.version == versionAbsent
		}
		return c, s.hasIndex(c, op.Index) && s.ops[c.version].Value == op.Value
	case CAS:
		if op.assumeConditionHolds {
			break
		}
		if op.Failed || !s.hasIndex(c, op.Want) {
			return c, op.Failed && !s.hasIndex(c, op.Want)
		}
	}
	c.version = i
	if op.Kind == Delete {
		c.version = versionAbsent
	}
	if index := s.index[i]; index > 0 {
		if index <= c.floor || s.skipsLowerIndex(c, index) {
			return c, false
		}
		c.floor = index
	}
	return c, true
}

// skipsLowerIndex reports whether an in-flight operation that is not yet linearized has a
// lower index. That operation could never be linearized after this one.
func (s *search) skipsLowerIndex(c config, index uint64) bool {
	for slot, i := range s.inFlight {
		if i >= 0 && s.index[i] > 0 && s.index[i] < index && !c.done.has(slot) {
			return true
		}
	}
	return false
}

// modifies reports whether an operation modifies the key.
func (o *Op) modifies() bool { return o.Kind != Get && !o.Failed }

// withSpares returns the configurations that could allow operation i, had one spare
// taken effect just before it.
func (s *search) withSpares(c config, i int) []config {
	op := &s.ops[i]
	var configs []config
	switch {
	case op.Kind == Get && op.Index == 0, op.Kind == CAS && !op.Failed && op.Want == 0 && !op.assumeConditionHolds:
		if c.version != versionAbsent {
			configs = s.appendDelete(configs, c)
		}
	case op.Kind == CAS && op.Failed && s.hasIndex(c, op.Want):
		configs = s.appendOverwrite(configs, c)
		if c.version != versionAbsent {
			configs = s.appendDelete(configs, c)
		}
	}
	return configs
}

// appendDelete appends the configuration after a spare delete, if one is available.
func (s *search) appendDelete(configs []config, c config) []config {
	if c.used.deletes == s.spares.deletes {
		return configs
	}
	c.used.deletes++
	c.version = versionAbsent
	return append(configs, c)
}

// appendOverwrite appends the configuration after a spare write, if one is available.
// It prefers a conditional write whose condition holds, because the condition may never
// hold again. Writes that expect a specific index need not be counted, because an index
// never recurs.
func (s *search) appendOverwrite(configs []config, c config) []config {
	switch {
	case c.version >= 0 && s.spareCASIndexes[s.index[c.version]]:
	case c.version == versionAbsent && c.used.creates < s.spares.creates:
		c.used.creates++
	case c.used.puts < s.spares.puts:
		c.used.puts++
	default:
		return configs
	}
	c.version = versionUnobserved
	return append(configs, c)
}
