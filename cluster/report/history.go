package report

import (
	"encoding/csv"
	"io"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/api/apipb"
)

// WriteHistory writes a row for each sample, and a column for each value that any sample has. A value that was not measured is empty.
func WriteHistory(out io.Writer, h *apipb.HistoryResponse, zone *time.Location) error {
	header := []string{"time", "seconds"}
	if h.Kind == "vm" {
		header = append(header, "node")
	}
	columns := measuredFields(h.Samples)
	for _, field := range columns {
		header = append(header, string(field.Name()))
	}
	w := csv.NewWriter(out)
	w.UseCRLF = true // RFC 4180, section 2
	if err := w.Write(header); err != nil {
		return err
	}
	for _, s := range h.Samples {
		row := []string{time.UnixMilli(s.AtMs).In(zone).Format(time.RFC3339), strconv.Itoa(int(s.Seconds))}
		if h.Kind == "vm" {
			row = append(row, Cell(s.Node))
		}
		for _, field := range columns {
			text := ""
			if s.ProtoReflect().Has(field) {
				text = strconv.FormatFloat(s.ProtoReflect().Get(field).Float(), 'f', -1, 64)
			}
			row = append(row, text)
		}
		if err := w.Write(row); err != nil {
			return err
		}
	}
	w.Flush()
	return w.Error()
}

func measuredFields(samples []*apipb.HistorySample) (measured []protoreflect.FieldDescriptor) {
	fields := (&apipb.HistorySample{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		has := func(s *apipb.HistorySample) bool { return s.ProtoReflect().Has(field) }
		if field.Kind() == protoreflect.DoubleKind && slices.ContainsFunc(samples, has) {
			measured = append(measured, field)
		}
	}
	return measured
}
