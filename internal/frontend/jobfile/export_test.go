package jobfile

import "slices"

// Verbs returns the options of each verb.
func Verbs() map[string][]string {
	out := map[string][]string{}
	for verb := range verbs {
		out[verb] = slices.DeleteFunc(slices.Clone(verbOptions[verb]), func(o string) bool { return o == "" })
	}
	return out
}
