package scale

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// The chart's layout, in pixels.
const (
	chartWidth, chartHeight = 820, 456
	plotLeft, plotRight     = 56, 530
	plotTop, plotBottom     = 96, 400
	labelHeight             = 17
	maxGridLines            = 8
)

// chartStyle follows the reader's color scheme. The chart has its own background, so it is also legible on a
// page with the other scheme.
const chartStyle = `<style>
text { font: 13px system-ui, "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
.title { font-size: 17px; font-weight: 600 }
.value { font-weight: 600 }
.note { fill: #59636e }
.page { fill: #ffffff }
.grid { stroke: #e1e5ea }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc }
  .note { fill: #9198a1 }
  .page { fill: #0d1117 }
  .grid { stroke: #2a313c }
}
</style>`

// palette has colors that stand out from both backgrounds.
var palette = []string{"#2f81f7", "#e16f24", "#2da44e", "#a371f7", "#db61a2", "#1b9aaa", "#bf8700"}

type point struct {
	nodes       int
	speedup     float64
	least, most float64 // of single trials
}

// curve is the speed-up of one workload. It has at least two points, in the order of their nodes.
type curve struct {
	title, color string
	points       []point
}

func (c curve) end() point { return c.points[len(c.points)-1] }

// curvesOf returns meshnode's curves, from the lowest end upward. Rivals are left out, because a speed-up over
// another system's single node does not say which system is faster.
func curvesOf(all results) (curves []curve) {
	for i, w := range workloads {
		c := curve{title: w.title, color: palette[i%len(palette)]}
		for _, of := range all.rows(w.name) {
			if speedup := all.speedup(of); of.System == meshName && !math.IsNaN(speedup) {
				least, most := all.speedupRange(of)
				c.points = append(c.points, point{of.Nodes, speedup, least, most})
			}
		}
		if len(c.points) > 1 {
			curves = append(curves, c)
		}
	}
	slices.SortStableFunc(curves, func(a, b curve) int { return cmp.Compare(a.end().speedup, b.end().speedup) })
	return curves
}

// chart is an SVG image with linear axes.
type chart struct {
	svg   bytes.Buffer
	nodes []int   // the ticks of the horizontal axis, ascending from 1
	top   float64 // the end of the vertical axis
}

// drawChart returns an SVG image of speed-up against nodes.
func drawChart(all results) ([]byte, error) {
	curves := curvesOf(all)
	if len(curves) == 0 {
		return nil, errors.New("--chart needs results of a case on one node and on more")
	}
	c := &chart{}
	for _, curve := range curves {
		for _, p := range curve.points {
			c.nodes = append(c.nodes, p.nodes)
			c.top = max(c.top, float64(p.nodes), math.Ceil(p.most))
		}
	}
	slices.Sort(c.nodes)
	c.nodes = slices.Compact(c.nodes)

	c.add(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img">`,
		chartWidth, chartHeight)
	c.add(`<title>Speed-up against the number of emulated machines</title>`)
	c.add("%s", chartStyle)
	c.add(`<rect class="page" width="%d" height="%d" rx="6"/>`, chartWidth, chartHeight)
	c.add(`<text class="title" x="24" y="32">Speed-up over one machine</text>`)
	c.add(`<text class="note" x="24" y="53">The machines are emulated on one computer, %s.</text>`, describeShares(all))
	c.add(`<text class="note" x="24" y="70">Bars and parentheses show the range of the trials.</text>`)
	c.drawAxes()
	for i, y := range c.labelPositions(curves) {
		c.drawCurve(curves[i], y)
	}
	c.add(`</svg>`)
	return c.svg.Bytes(), nil
}

func describeShares(all results) string {
	least, most := all[0].Share, all[0].Share
	for _, r := range all {
		least = min(least, r.Share)
		most = max(most, r.Share)
	}
	switch least {
	case 0:
		return "and compete for its cores"
	case most:
		return fmt.Sprintf("each with %g of a core", most)
	}
	return fmt.Sprintf("each with %g to %g of a core", least, most)
}

func (c *chart) add(format string, args ...any) { fmt.Fprintf(&c.svg, format+"\n", args...) }

func (c *chart) x(nodes int) float64 {
	return plotLeft + (plotRight-plotLeft)*float64(nodes-1)/float64(slices.Max(c.nodes)-1)
}

func (c *chart) y(speedup float64) float64 { return plotBottom - (plotBottom-plotTop)*speedup/c.top }

func (c *chart) drawAxes() {
	for speedup := 0.0; speedup <= c.top; speedup += math.Ceil(c.top / maxGridLines) {
		c.add(`<path class="grid" d="M%d %.1fH%d"/>`, plotLeft, c.y(speedup), plotRight)
		c.add(`<text class="note" x="%d" y="%.1f" text-anchor="end">%g×</text>`, plotLeft-12, c.y(speedup)+4, speedup)
	}
	for _, nodes := range c.nodes {
		c.add(`<text class="note" x="%.1f" y="%d" text-anchor="middle">%d</text>`, c.x(nodes), plotBottom+20, nodes)
	}
	c.add(`<text class="note" x="%d" y="%d" text-anchor="middle">Machines</text>`, (plotLeft+plotRight)/2, plotBottom+40)

	ideal := c.y(float64(slices.Max(c.nodes)))
	c.add(`<path d="M%d %.1fL%d %.1f" stroke="#8b949e" stroke-dasharray="4 4"/>`, plotLeft, c.y(1), plotRight, ideal)
	c.add(`<text class="note" x="%d" y="%.1f" text-anchor="end">Ideal</text>`, plotRight-44, ideal+16)
}

// labelPositions returns the height of each curve's label: near the curve's end, and clear of the other labels.
func (c *chart) labelPositions(curves []curve) (positions []float64) {
	lowest := float64(plotBottom)
	for i, curve := range curves {
		highest := float64(plotTop + labelHeight*(len(curves)-1-i)) // leaves room for the labels above
		y := max(highest, min(lowest, c.y(curve.end().speedup)))
		positions = append(positions, y)
		lowest = y - labelHeight
	}
	return positions
}

func (c *chart) drawCurve(curve curve, labelY float64) {
	var corners []string
	for _, p := range curve.points {
		corners = append(corners, fmt.Sprintf("%.1f,%.1f", c.x(p.nodes), c.y(p.speedup)))
		c.add(`<circle cx="%.1f" cy="%.1f" r="3.5" fill="%s"/>`, c.x(p.nodes), c.y(p.speedup), curve.color)
		c.add(`<path d="M%.1f %.1fV%.1f" stroke="%s" stroke-width="7" opacity="0.35"/>`,
			c.x(p.nodes), c.y(p.least), c.y(p.most), curve.color)
	}
	c.add(`<polyline points="%s" fill="none" stroke="%s" stroke-width="2"/>`, strings.Join(corners, " "), curve.color)

	end, baseline := curve.end(), labelY+4
	c.add(`<text class="value" x="%d" y="%.1f" style="fill: %s">%.1f×</text>`, plotRight+12, baseline, curve.color, end.speedup)
	c.add(`<text class="note" x="%d" y="%.1f">(%.1f–%.1f)</text>`, plotRight+50, baseline, end.least, end.most)
	c.add(`<text x="%d" y="%.1f">%s</text>`, plotRight+120, baseline, curve.title)
}
