package main

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/node"
)

// sandboxOptions are the flags of start that confine commands.
type sandboxOptions struct {
	enabled bool
	node.Sandbox
}

func (o *sandboxOptions) register(f *pflag.FlagSet) {
	f.BoolVar(&o.enabled, "sandbox", false, "let members run native commands here, confined to their own directories (Linux)")
	f.StringArrayVar(&o.Read, "sandbox-read", nil, "file or directory that sandboxed commands may also read; may be repeated")
	f.StringArrayVar(&o.Write, "sandbox-write", nil, "file or directory that sandboxed commands may also read and write; may be repeated")
	f.BoolVar(&o.Network, "sandbox-network", false, "let sandboxed commands use the network if their job asks with --network")
}

// apply checks the flags, which may come from the configuration file, and adds them to cfg.
func (o *sandboxOptions) apply(cfg *node.Config) error {
	switch {
	case o.enabled && cfg.AllowExec:
		return errors.New("--sandbox and --allow-exec cannot be combined; if config.yaml sets one, turn it off, as in --allow-exec=false")
	case o.enabled:
		cfg.Sandbox = &o.Sandbox
	case len(o.Read) > 0 || len(o.Write) > 0 || o.Network:
		return errors.New("--sandbox-read, --sandbox-write and --sandbox-network require --sandbox")
	}
	return nil
}
