package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/nodefile"
)

// settingsFile keeps flags of start, in the node's folder.
const settingsFile = "config.yaml"

const settingsHelp = `Once the node is up, flags that say what it is and has are kept in config.yaml, in its
folder, for later starts: --name, --region, --listen, --announce, --slots, --task-memory,
--label, --store-quota, --no-nat and --no-relay. One that is given again wins, and is kept
instead; of a flag that may be repeated, all of its values are replaced. To have a default
back, remove its line.

The file has lines like slots: 4 or label: [gpu, zone=attic]. You may write every other flag
of start there too, without its dashes. The program never does that: --join, --allow-exec
and all else that lets others in, or lets them reach or do more, hold for one start, unless
you write them down yourself.`

// kept are the flags that the program writes down. What gives anybody a right, or opens
// another way in, must never be among them.
func kept() []string {
	return []string{"name", "region", "listen", "announce", "slots", "task-memory", "label", "store-quota", "no-nat", "no-relay"}
}

// settings are the file of a node, and what is to be written there once it is up.
type settings struct {
	file  *nodefile.File
	fresh []nodefile.Setting
}

// readSettings sets the flags that were not given to what the node's folder says.
func (o *startOptions) readSettings(a *app, cmd *cobra.Command) error {
	dir, err := a.home()
	if err != nil {
		return err
	}
	var known []string
	o.settings = &settings{}
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name == "help" {
			return
		}
		known = append(known, f.Name)
		if f.Changed && slices.Contains(kept(), f.Name) {
			o.settings.fresh = append(o.settings.fresh, settingOf(f))
		}
	})
	if o.settings.file, err = nodefile.Read(filepath.Join(dir, settingsFile), known); err == nil {
		err = o.apply(cmd)
	}
	if wrong := new(nodefile.Error); errors.As(err, &wrong) {
		// As misuse, after which a service is not started again and again.
		return hinted(misuse(cmd, err), "mend that line, or remove it to have the default; what can stand there says: meshnode start --help")
	}
	return err
}

// apply sets flags one by one, so that what is wrong with one is told with its place.
func (o *startOptions) apply(cmd *cobra.Command) error {
	for _, s := range o.settings.file.Settings {
		f := cmd.Flags().Lookup(s.Name)
		if f.Changed {
			continue // the command line wins
		}
		if _, list := f.Value.(pflag.SliceValue); s.List && !list {
			return o.settings.file.Wrong(s, fmt.Errorf("%s takes one value, not a list", s.Name))
		}
		for _, value := range s.Values {
			if err := cmd.Flags().Set(s.Name, value); err != nil {
				return o.settings.file.Wrong(s, plainFlag(err))
			}
		}
		if err := o.check(cmd); err != nil {
			return o.settings.file.Wrong(s, err)
		}
	}
	return nil
}

// settingOf is what a flag was given, as its owner would write it.
func settingOf(f *pflag.Flag) nodefile.Setting {
	s := nodefile.Setting{Name: f.Name}
	switch v := f.Value.(type) {
	case pflag.SliceValue:
		s.Values, s.List = v.GetSlice(), true
	case *byteSize:
		s.Values = []string{v.exact()}
	default:
		s.Values = []string{v.String()}
	}
	return s
}

// remember writes down the flags of this start. That it could not is no reason to end a
// node that is up.
func (s *settings) remember(stderr io.Writer) {
	if err := s.file.Remember(s.fresh); err != nil {
		var flags []string
		for _, f := range s.fresh {
			flags = append(flags, "--"+f.Name)
		}
		fmt.Fprintf(stderr, "meshnode: these flags hold for this start only, %s: %v\n", strings.Join(flags, ", "), err)
	}
}
