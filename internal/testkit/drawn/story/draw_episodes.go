package story

import "slices"

// drawEpisode draws a job, what happens while it is open, and what its user does with its files.
func (g *generator) drawEpisode() {
	isSequel := g.chance(0.6) && g.drawSequel()
	if !isSequel {
		g.drawJob()
	}
	job := g.jobs[len(g.jobs)-1]

	for range g.rand.IntN(5) {
		if g.chance(0.4) {
			g.add(Op{Verb: Await, Target: job.Target})
		}
		g.maybeIdle(0.3)
		g.drawEvent(job)
	}

	if g.maybe(Fetch, 0.8) {
		g.add(Op{Verb: Fetch, Target: job.Target})
	}
	if verb, ok := g.pickEnabled([]Word{Edit, Edit, Delete, Rename, Export}); ok && g.chance(0.4) {
		g.drawAction(verb, job)
	}
}

// drawEvent draws something that happens while a job is open. Sometimes it concerns an earlier job instead.
func (g *generator) drawEvent(job Op) {
	if len(g.down) > 0 && g.chance(0.3) {
		g.add(Op{Verb: Recover, Target: g.down[0]})
		g.down = g.down[1:]
		return
	}
	if g.chance(0.2) {
		job = pick(g, g.jobs)
	}

	switch verb, ok := g.pickEnabled(slices.Concat(faults, actions, []Word{Crowd})); {
	case !ok, verb == Expire: // that comes last
	case verb == Crowd:
		g.add(Op{Verb: Crowd, Target: g.newJobName(), Steps: g.drawSteps(Crowd)}.With(By, g.user()))
	case verb.IsFault():
		g.drawFault(verb)
	default:
		g.drawAction(verb, job)
	}
}

func (g *generator) drawFault(verb Word) {
	if verb == Join {
		if len(g.late) > 0 {
			g.add(Op{Verb: Join, Target: g.late[0]})
			g.members = append(g.members, g.late[0])
			g.late = g.late[1:]
		}
		return
	}

	node := pick(g, g.members)
	if node == g.users[0] { // the main user's node fails less often, because nothing is submitted meanwhile
		node = pick(g, g.members)
	}
	if slices.Contains(g.down, node) {
		return
	}
	g.add(Op{Verb: verb, Target: node})

	switch {
	case verb == Drain, verb == Lose, verb == Restart:
	case node == g.users[0] && verb != Break && verb != Cut:
		g.maybeIdle(0.7)
		g.add(Op{Verb: Recover, Target: node})
	default:
		g.down = append(g.down, node)
	}
}

func (g *generator) drawAction(verb Word, job Op) {
	op := Op{Verb: verb, Target: job.Target}
	switch verb {
	case Edit, Delete:
		op = Op{Verb: verb, Target: pick(g, g.files)}.With(By, job.Value(By))
	case Rename:
		op = Op{Verb: verb, Target: pick(g, g.files)}.With(By, job.Value(By)).With(To, pick(g, Files))
	case Export:
		op = Op{Verb: verb, Target: "variable"}.With(By, job.Value(By))
	case Watch, Cancel, Discard:
		if g.chance(0.3) || g.maybe(Own, 0.5) {
			op = op.With(By, pick(g, g.users))
		}
	case Put, Set:
		op = Op{Verb: verb, Target: pick(g, []string{"a", "b"})}.With(By, pick(g, g.users))
	case Trash, Restore:
		op = g.drawRemoval(verb)
	case Own:
		op = g.drawOwner()
	case Collect, Backup:
		op.Target = pick(g, g.members)
	}
	g.add(op)
}

// drawOwner returns the request of a node for a person. Its acceptor usually has the right, but not always.
func (g *generator) drawOwner() Op {
	node := pick(g, g.users)
	if at := slices.IndexFunc(g.users, func(user string) bool { return !slices.Contains(g.owned, user) }); at >= 0 {
		node = g.users[at]
	}
	acceptor := "n0"
	if len(g.owned) > 0 && g.chance(0.8) {
		acceptor = g.owned[0]
	}
	g.owned = append(g.owned, node)
	return Op{Verb: Own, Target: node}.With(Person, pick(g, []string{"ada", "ada", "ada", "ada", "bob"})).With(By, acceptor)
}

// drawRemoval returns a removal or a restore. It first adds what that usually needs: a write, and then a removal.
func (g *generator) drawRemoval(verb Word) Op {
	name := pick(g, []string{"a", "b"})
	at := func(verb Word) Op { return Op{Verb: verb, Target: name}.With(By, pick(g, g.users)) }
	if g.chance(0.6) {
		g.add(at(Put))
	}
	if verb == Restore && g.chance(0.7) {
		g.add(at(Trash))
		g.maybeIdle(0.5)
	}
	return at(verb)
}

// user returns the node at which the next job is submitted.
func (g *generator) user() string {
	if g.chance(0.2) {
		return pick(g, g.users)
	}
	return g.users[0]
}
