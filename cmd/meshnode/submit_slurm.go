package main

import (
	"fmt"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/oci"
	"github.com/meshnode/meshnode/internal/compat/slurm"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

// noValue is the value of an option of sbatch that was given without one. No argument can contain it.
const noValue = "\x00"

// sbatchFlags adds the options of sbatch to those of submit, and hides them from its help. Where both
// have the same long name, it keeps submit's meaning.
func (o *submitFlags) sbatchFlags(f *pflag.FlagSet) {
	own := map[string]bool{}
	f.VisitAll(func(flag *pflag.Flag) { own[flag.Name] = true })
	f.StringVar(&o.Wrap, "wrap", "", "run this shell code as a Slurm script")
	f.BoolVar(&o.parsable, "parsable", false, "print only the job's ID on standard output")
	f.BoolVarP(&o.Wait, "sbatch-wait", "W", false, "same as --wait")
	for _, option := range slurm.Flags() {
		name := option.Name
		if f.Lookup(name) != nil {
			if option.Short == "" || f.ShorthandLookup(option.Short) != nil {
				continue
			}
			name = "sbatch-" + name // a short flag needs a long name
		}
		f.FuncP(name, option.Short, "as for sbatch", func(value string) error {
			long := option.Short + value
			if option.Short != "" && own[long] && slices.Contains(os.Args, "-"+long) { // such as -on, but not -o n
				return fmt.Errorf("did you mean --%s?", long)
			}
			if value == noValue {
				value = ""
			}
			o.Sbatch = append(o.Sbatch, slurm.Option{Name: option.Name, Value: value})
			return nil
		})
		if option.Optional {
			f.Lookup(name).NoOptDefVal = noValue
		}
	}
	f.VisitAll(func(flag *pflag.Flag) {
		if !own[flag.Name] {
			flag.Hidden = true
		}
	})
}

// adoptImage sets --image to the image that the options of sbatch name, unless it was given.
func (o *submitFlags) adoptImage(x *invocation) error {
	if x.changed("image") {
		return nil
	}
	reference, option, err := slurm.ImageOf(&script.Options{Words: o.Words, IsCommand: o.IsCommand}, o.Sbatch)
	if option == "" {
		return nil
	}
	if err == nil {
		_, err = oci.Parse(reference)
	}
	if err != nil {
		return fmt.Errorf("%s: %w; --image overrides that option", termtext.Printable(option), err)
	}
	return x.cmd.Flags().Set("image", reference)
}
