package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// turn measures one contender once.
type turn func(*process) (float64, error)

// heading begins a Markdown table with a column for each contender.
func heading(title string, ps []*process) {
	fmt.Printf("\n%s\n\n| |", title)
	for _, p := range ps {
		fmt.Printf(" %s |", p.role)
	}
	fmt.Printf("\n|%s\n", strings.Repeat("---|", len(ps)+1))
}

// compare prints a row: each contender's median, then the median, lowest and highest
// of its ratios to the first contender's turn of the same round.
func compare(label string, ps []*process, rounds int, measure turn) error {
	figures := make([][]float64, len(ps))
	for round := range rounds {
		for k := range ps {
			i := (round + k) % len(ps)
			figure, err := measure(ps[i])
			if err != nil {
				return fmt.Errorf("%s, %s: %w", label, ps[i].role, err)
			}
			figures[i] = append(figures[i], figure)
		}
	}
	fmt.Printf("| %s |", label)
	for i, own := range figures {
		if math.IsNaN(own[0]) { // the contender cannot do this
			fmt.Print(" |")
			continue
		}
		fmt.Printf(" %.1f", median(own))
		if i > 0 && slices.Min(figures[0]) > 0 {
			ratios := make([]float64, rounds)
			for round := range ratios {
				ratios[round] = own[round] / figures[0][round]
			}
			fmt.Printf(": %.2f (%.2f to %.2f)", median(ratios), slices.Min(ratios), slices.Max(ratios))
		}
		fmt.Print(" |")
	}
	fmt.Println()
	return nil
}

func median(figures []float64) float64 { return slices.Sorted(slices.Values(figures))[len(figures)/2] }
