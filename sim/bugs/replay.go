package bugs

import "slices"

// A replayer finds the runs that catch each bug, starting from an earlier record. Any
// change to a core shifts the schedules, so it treats that record only as a hint: it
// repeats each run, and searches again for whatever the run no longer shows.
type replayer struct {
	// try returns the invariant that a trial violates with the bug, or "" if the trial
	// passes or also fails without the bug. It must be safe for concurrent use.
	try func(b Bug, t trial) (invariant string, err error)

	earlier   record
	scenarios []trial // the built-in scenarios
	limit     uint64  // the highest seed to search
	replay    bool    // repeat the earlier runs instead of searching from seed 1
	keepScore bool    // replace a lost seed even if a scenario still catches the bug
}

// detect returns the runs that catch a bug.
func (r *replayer) detect(b Bug) ([]detection, error) {
	earlier, known := r.earlier[b.Name]
	found, err := r.repeat(b)
	if err != nil {
		return nil, err
	}
	isScored := func(d detection) bool { return d.scored() }
	knownMiss := r.replay && known && !slices.ContainsFunc(earlier, isScored)
	if knownMiss && len(earlier) == 0 && b.Rare != "" {
		return found, nil
	}
	// search appends the first detection among the trials, unless there has been an error.
	search := func(trials []trial) {
		if err == nil {
			var more []detection
			more, err = r.first(b, trials, "")
			found = append(found, more...)
		}
	}
	if len(found) == 0 || r.keepScore && !knownMiss && !slices.ContainsFunc(found, isScored) {
		search(seedTrials(1, min(r.limit, scoredSeeds)))
	}
	if len(found) == 0 {
		search(r.scenarios)
	}
	if len(found) == 0 && b.Rare == "" {
		search(seedTrials(scoredSeeds+1, r.limit))
	}
	return found, err
}

// repeat runs a bug's story and, when replaying, its recorded runs. It returns those
// that catch the bug.
func (r *replayer) repeat(b Bug) (found []detection, err error) {
	var trials []trial
	if b.Story != "" {
		trials = append(trials, trial{scenario: ownStory})
	}
	for _, d := range r.earlier[b.Name] {
		if r.replay && (d.scenario == "" || slices.Contains(r.scenarios, d.trial)) {
			trials = append(trials, d.trial)
		}
	}
	for _, t := range trials {
		invariant, err := r.try(b, t)
		if err != nil {
			return nil, err
		}
		if invariant != "" {
			found = append(found, detection{t, invariant})
		}
	}
	return found, nil
}

// first returns the first trial in which the given invariant catches the bug, or nil.
// If invariant is "", any invariant will do.
func (r *replayer) first(b Bug, trials []trial, invariant string) ([]detection, error) {
	for _, t := range trials {
		violated, err := r.try(b, t)
		if err != nil {
			return nil, err
		}
		if violated != "" && (invariant == "" || violated == invariant) {
			return []detection{{t, violated}}, nil
		}
	}
	return nil, nil
}

// cover adds a detection by the invariant to current, unless it already has one. It
// tries the bugs that the invariant caught earlier, and those that name it as their
// checker. It takes the trials in turn, so that one hopeless bug does not delay the rest.
func (r *replayer) cover(invariant string, bugs []Bug, current record) error {
	if current.covers(invariant) {
		return nil
	}
	var candidates []Bug
	var hints []trial
	for _, b := range bugs {
		if b.Checker == invariant || violates(r.earlier[b.Name], invariant) {
			candidates = append(candidates, b)
		}
		for _, d := range r.earlier[b.Name] {
			if d.invariant == invariant && slices.Contains(r.scenarios, d.trial) {
				hints = append(hints, d.trial)
			}
		}
	}
	const quickSeeds = 10 // most bugs fall to these, and they cost less than the scenarios
	for _, t := range slices.Concat(hints, seedTrials(1, quickSeeds), r.scenarios, seedTrials(quickSeeds+1, r.limit)) {
		for _, b := range candidates {
			found, err := r.first(b, []trial{t}, invariant)
			if err != nil {
				return err
			}
			if found != nil {
				current[b.Name] = append(current[b.Name], found...)
				return nil
			}
		}
	}
	return nil
}
