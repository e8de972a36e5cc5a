// Package environments is the feature with which a node provides the environments that jobs bring along, such as a
// project's Python packages.
package environments

import (
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/environments/envcache"
	"github.com/meshnode/meshnode/internal/feature/environments/envsetup"
)

// Feature returns the feature.
func Feature(n *core.Node, host *commands.Host, trees *envcache.Trees) core.Feature {
	host.Environments = &envsetup.Provider{Trees: trees}
	f := core.Feature{Cache: envcache.In(n.Config.Dir)}
	if host.IsAllowed() {
		f.Offer.Labels = envsetup.Labels()
	}
	return f
}
