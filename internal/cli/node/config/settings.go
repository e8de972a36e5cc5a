package config

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/node/nodefile"
)

// settingsFile is the file in the node's directory that stores flags of start.
const settingsFile = "config.yaml"

// NoBatteryVariable names the environment variable that keeps start from looking for a battery. Unlike the
// flag --portable=false, it reaches every node of a test or benchmark, and earlier releases ignore it.
const NoBatteryVariable = "MESHNODE_NO_BATTERY"

// SavedFlags returns the flags that are saved automatically. It must never include a flag that grants a
// right or opens another way in.
func SavedFlags() []string {
	return []string{
		"name", "region", "listen", "announce", "slots", "task-memory", "task-disk", "label", "resource", "store-quota", "spread-above",
		"no-access", "no-nat", "no-relay", "when-idle", "portable",
	}
}

// Settings is a node's configuration file, with the flags to save once the node is up.
type Settings struct {
	file    *nodefile.File
	changed []nodefile.Setting
}

// LoadSettings reads the configuration file in dir and sets the flags that were not given on the
// command line. It calls check after each one. A mistake in the file is a *nodefile.Error.
func LoadSettings(dir string, flags *pflag.FlagSet, check func() error) (*Settings, error) {
	var known []string
	s := &Settings{}
	flags.VisitAll(func(f *pflag.Flag) {
		if !IsSetting(f) {
			return
		}
		known = append(known, f.Name)
		if f.Changed && slices.Contains(SavedFlags(), f.Name) {
			s.changed = append(s.changed, settingOf(f))
		}
	})
	var err error
	if s.file, err = nodefile.Read(filepath.Join(dir, settingsFile), known); err != nil {
		return nil, err
	}
	return s, apply(s.file, flags, check)
}

// listValue is the value of a flag that may be repeated.
type listValue interface{ GetSlice() []string }

// apply sets and validates the flags one at a time, so that an error can name its line.
func apply(file *nodefile.File, flags *pflag.FlagSet, check func() error) error {
	for _, s := range file.Settings {
		f := flags.Lookup(s.Name)
		if f.Changed {
			continue // the command line wins
		}
		if _, list := f.Value.(listValue); s.List && !list {
			return file.SettingError(s, fmt.Errorf("%s takes one value, not a list", s.Name))
		}
		for _, value := range s.Values {
			if err := flags.Set(s.Name, value); err != nil {
				return file.SettingError(s, flagvalue.Simplify(err))
			}
		}
		if err := check(); err != nil {
			return file.SettingError(s, err)
		}
	}
	return nil
}

// settingOf converts a flag to a setting, in the form that a user would write.
func settingOf(f *pflag.Flag) nodefile.Setting {
	if list, ok := f.Value.(listValue); ok {
		return nodefile.Setting{Name: f.Name, Values: list.GetSlice(), List: true}
	}
	return nodefile.Setting{Name: f.Name, Values: []string{f.Value.String()}}
}

// Save saves the flags of this start. A failure is only a warning, because the node is already
// up.
func (s *Settings) Save(stderr io.Writer) {
	if err := s.file.Remember(s.changed); err != nil {
		var flags []string
		for _, f := range s.changed {
			flags = append(flags, "--"+f.Name)
		}
		fmt.Fprintf(stderr, "meshnode: could not save %s, so they apply to this start only: %v\n", strings.Join(flags, ", "), err)
	}
}
