package race

// daskRaces run the same Dask program with meshnode's scheduler and with that of distributed.
var daskRaces = []race{
	daskRace("groupby", "Dask: mean by key over %d rows of Parquet"),
	daskRace("median", "Dask: median by key, which shuffles %d rows"),
	daskRace("join", "Dask: join of %d rows with a quarter as many, and a sum by key"),
}

func daskRace(name, workload string) race {
	scheduler := func(kind string, target float64) entrant {
		return entrant{name: kind, script: `"$PYTHON" bench/rivals/dask_race.py ` + kind + " " + name, selfTimed: true, target: target}
	}
	return race{name: name, workload: workload, size: 12_000_000, mesh: scheduler(meshName, 0), rivals: []entrant{scheduler("distributed", 1)}}
}
