package receive

// localState says how the file that is here relates to a task which returns its own version.
type localState int

const (
	localUnsent   localState = iota // the task was not given this path
	localEdited                     // it differs from what was sent
	localReturned                   // another task of this run has returned it
	localEqual                      // it equals what the task got, but may be another copy
	localSent                       // it is the very version that was sent
	localOwn                        // the task wrote it
)

// versions describes a path for which a local and a returned version exist.
type versions struct {
	local localState
	same  bool // the two have the same content
	// unchanged means that the returned one has the content that was sent.
	unchanged bool
	// inDoubt means that the task or the user may not have meant this file, as when a link leads to it.
	inDoubt bool

	existing Existing
	project  bool
	inPlace  bool // the files go to the working directory, and not to a directory for results
}

// verdict says what happens to the two versions.
type verdict int

const (
	overwrite   verdict = iota // the local one is dropped
	backUpFirst                // the local one goes to the backups
	keepLocal                  // the returned one is dropped, because it has nothing new
	setAside                   // both have changed, so the returned one goes beside the backups
	refuse                     // the returned one is not written, which is an error
)

// decide is the three-way merge of what was sent, the task's version and the local one. It never drops a local
// edit or another task's change, nor anything that a project's job replaces.
func decide(v versions) verdict {
	if v.same || v.local == localOwn {
		return overwrite
	}

	forced := v.existing == Replace
	switch v.local {
	case localReturned:
		if v.unchanged {
			return keepLocal
		}
		return backUpFirst
	case localEdited:
		wantsCopy := forced && !v.inPlace
		if v.unchanged && !wantsCopy {
			return keepLocal
		}
		if forced {
			return backUpFirst
		}
		return setAside
	case localUnsent:
		if v.existing == Refuse {
			return refuse
		}
	}

	isMeant := v.local == localSent || forced
	if isMeant && !v.inDoubt && !v.project {
		return overwrite
	}
	return backUpFirst
}
