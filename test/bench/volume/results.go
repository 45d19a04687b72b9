package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"
)

// sample is one measurement of one load by one method.
type sample struct {
	rate  float64 // bytes per second
	bytes float64
	cpu   time.Duration // of all processes of the benchmark
	// nodeCPU is the part of cpu that the method's node took.
	nodeCPU time.Duration
	// err is errNot if the method does not support the load, or else why the measurement failed.
	err error
}

type cell struct{ load, way string }

// results has the samples of each load and method, one for each round.
type results map[cell][]sample

// spread formats the median and the range of one value for each round. A round that failed makes it "failed", because
// the other rounds alone would flatter the method.
func spread(values []float64, err error) string {
	switch {
	case errors.Is(err, errNot) || err == nil && len(values) == 0:
		return "-"
	case err != nil:
		return "failed"
	}
	return fmt.Sprintf("%.2f (%.2f-%.2f)", median(values), slices.Min(values), slices.Max(values))
}

// values returns a quantity of each round.
func (r results) values(c cell, of func(sample) float64) (values []float64, err error) {
	for _, s := range r[c] {
		if s.err != nil {
			return nil, s.err
		}
		values = append(values, of(s))
	}
	return values, nil
}

// ratios divides a quantity of each round by that of another method in the same round.
func (r results) ratios(c cell, base string, of func(sample) float64) ([]float64, error) {
	values, err := r.values(c, of)
	bases, baseErr := r.values(cell{c.load, base}, of)
	if err := errors.Join(err, baseErr); err != nil || len(bases) == 0 {
		return nil, err
	}
	for i := range values {
		values[i] /= bases[i]
	}
	return values, nil
}

func speed(s sample) float64      { return s.rate }
func cpuPerByte(s sample) float64 { return s.cpu.Seconds() / s.bytes }

// print writes one table of speeds and one of CPU times. The first method is the base of the ratios.
func (r results) print(out io.Writer, loads []load, ways []way) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer func() { _ = w.Flush() }()
	header := func(first string) {
		fmt.Fprint(w, first)
		for _, way := range ways[1:] {
			fmt.Fprint(w, "\t", way.name)
		}
	}
	row := func(l load, of func(sample) float64) {
		for _, way := range ways[1:] {
			fmt.Fprint(w, "\t", spread(r.ratios(cell{l.Name, way.name}, ways[0].name, of)))
		}
	}
	fmt.Fprintln(w, "Speed as a ratio to the bare LUN in the same round: median (lowest-highest). The bare LUN is in MiB/s, or in 1000 IOPS.")
	header("load\t" + ways[0].name)
	fmt.Fprintf(w, "\t%s / %s\n", qemuOnVolume, qemuOnLUN)
	for _, l := range loads {
		unit := float64(1 << 20)
		if l.Random {
			unit = float64(l.Block) * 1000
		}
		fmt.Fprint(w, l.Name, "\t", spread(r.values(cell{l.Name, ways[0].name}, func(s sample) float64 { return s.rate / unit })))
		row(l, speed)
		fmt.Fprintln(w, "\t"+spread(r.ratios(cell{l.Name, qemuOnVolume}, qemuOnLUN, speed)))
	}
	fmt.Fprintln(w, "\nCPU time of all processes for the same data, as a ratio to the bare LUN.")
	header("load")
	for _, l := range loads {
		fmt.Fprint(w, "\n", l.Name)
		row(l, cpuPerByte)
	}
	fmt.Fprintln(w)
}

// failures returns the first error of each load and method that has failed.
func (r results) failures() (err error) {
	for c := range r {
		if _, failure := r.values(c, speed); failure != nil && !errors.Is(failure, errNot) {
			err = errors.Join(err, fmt.Errorf("%s, %s: %w", c.way, c.load, failure))
		}
	}
	return err
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
}
