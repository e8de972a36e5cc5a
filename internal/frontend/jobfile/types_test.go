package jobfile_test

import (
	"fmt"
	"strings"
	"testing"
)

type typedKeys struct {
	At    int64   `parquet:"at,timestamp(millisecond)"`
	Day   int32   `parquet:"day,date"`
	Price int64   `parquet:"price,decimal(2:9)"`
	OK    bool    `parquet:"ok"`
	Month int32   `parquet:"month"`
	Code  string  `parquet:"code"`
	Tiny  float64 `parquet:"tiny"`
	Exact int64   `parquet:"exact,decimal(9:18)"`
}

func TestValuesCompareByType(t *testing.T) {
	keys := parquetOf(t, 1, typedKeys{At: 86_400_000, Day: 1, Price: 990, OK: true, Month: 1, Code: "01", Tiny: 1e-7, Exact: 100})
	in := map[string]string{
		"k.parquet": keys, "y=1/a/k.parquet": keys, "y=2/a/k.parquet": keys,
		"k.csv":    "at,day,price,ok,month\n1970-01-02,1970-01-02T00:00:00Z,9.90,True,01\n",
		"de.csv":   "day;price;zip\n31.01.2024;1.234,50;10\n1.2.2024;-0,5;9\nNA;NA;NA\n",
		"tiny.csv": "v\n1e-07\n", "code.csv": "code\n007\n", "days.csv": "day\n20240111\n2024111\n",
		"t.csv":   "id,OrderDate,price,cost,kind\n1,2024-01-01,10,5,cost-plus\n",
		"odd.csv": "k,n\nC:\\temp,1\n\"\"\"Big\"\" deal\",2\n\"a\tb\n\",3\n\"\",\n",
	}
	one := func(in, steps string) string { return fmt.Sprintf("[{name: s, in: %s, steps: [%s]}]", in, steps) }
	two := func(left, right, steps string) string {
		return fmt.Sprintf("[{name: a, in: %s}, {name: b, in: %s}, {name: j, from: [a, b], steps: [%s]}]", left, right, steps)
	}
	german := func(types string) string {
		return "{paths: de.csv, format: {csv: {nulls: NA, types: {" + types + "}}}}"
	}
	typed := german(`day: date DD.MM.YYYY, price: "number 1.234,5", zip: text`)
	const all, rename = "[at, day, price, ok, month]", `csv: {header: [k, n], comma: "\t"}`
	for _, c := range []struct{ stages, want, fails string }{
		{stages: two("k.parquet", "k.csv", "join: {on: "+all+"}, select: price"), want: "price\n9.9\n"},
		{stages: two("k.csv", "k.parquet", "join: {on: "+all+", broadcast: true}, select: [month, code]"), want: "month,code\n01,01\n"},
		{stages: two("k.csv", "k.parquet", "join: {on: month, how: outer}, select: [month, code]"), want: "month,code\n1,01\n"},
		{stages: two("k.parquet", "k.parquet", "join: {on: {day: at, code: month, tiny: exact}}, count"), want: "count\n1\n"},
		{stages: two("{paths: k.parquet, format: {parquet: {columns: "+all+"}}}", "k.csv", "aggregate: {by: "+all+", count}"),
			want: "at,day,price,ok,month,count\n1970-01-02 00:00:00,1970-01-02,9.9,true,1,2\n"},
		{stages: two("k.parquet, aggregate: {mean: {v: tiny}}", "tiny.csv", "join: {on: v}, count"), want: "count\n1\n"},
		{stages: two("k.parquet, aggregate: {max: {v: tiny}}", "tiny.csv", "join: {on: v}, count"), want: "count\n1\n"},
		{stages: "[{name: a, in: k.parquet, select: code}, {name: b, in: code.csv}, {name: c, in: k.parquet, select: {code: month}}, " +
			"{name: j, from: [a, b, c], select: code}]", want: "code\n01\n007\n1\n"},
		{stages: one("[y=1/a/k.parquet, y=2/a/k.parquet]", "aggregate: {sum: y}"), want: "sum_y\n3\n"},
		{stages: one("[y=1/a/k.parquet, y=2/a/k.parquet]", "head: 1"),
			want: "at,day,price,ok,month,code,tiny,exact,y\n1970-01-02 00:00:00,1970-01-02,9.9,true,1,01,1e-07,0.0000001,1\n"},
		{stages: one("y=1/a/k.parquet", "where: month = 2"), want: "at,day,price,ok,month,code,tiny,exact\n"},
		{stages: one("y=1/a/k.parquet", "select: y"), want: "y\n1\n"},

		{stages: one(typed, "sort: day desc"), want: "day,price,zip\n2024-02-01,-0.5,9\n2024-01-31,1234.5,10\n\"\",,\n"},
		{stages: one(typed, "where: day < 2024-03-01, aggregate: {sum: price, max: zip}"), want: "sum_price,max_zip\n1234,9\n"},
		{stages: one(german("day: date MM.DD.YYYY"), "sort: day"), fails: `de.csv: line 2: column "day": "31.01.2024" is not a date of the form`},
		{stages: one(german("price: number"), "sort: price"), fails: `de.csv: line 2: column "price": "1.234,50" is not a number`},
		{stages: one(german(`price: "number 1,234.5"`), "sort: price"), fails: "de.csv: line 2"},
		{stages: one(german("day: date DD.MM"), "count"), fails: "it must be text, number"},
		{stages: one("{paths: days.csv, format: {csv: {types: {day: date YYYYMMDD}}}}", "sort: day"), fails: `line 3: column "day": "2024111"`},
		{stages: one(german("dya: date"), "count"), fails: `there is no column "dya"`},

		{stages: one("t.csv", "where: price > orderdate"), fails: "orderdate is a column"},
		{stages: one("t.csv", "where: price > cost*1.1"), fails: `meshnode sql "QUERY"`},
		{stages: one("t.csv", "where: price > cost * 1.1"), fails: `meshnode sql "QUERY"`},
		{stages: one("t.csv", "where: price-cost*2 > 1"), fails: `meshnode sql "QUERY"`},
		{stages: one("t.csv", "where: price = 2*5"), fails: "is an expression"},
		{stages: one("t.csv", "where: price != -cost"), fails: "is an expression"},
		{stages: one("t.csv", "where: OrderDate < current_date-9999"), fails: "is an expression"},
		{stages: one("t.csv", "where: OrderDate < today"), fails: "is an expression"},
		{stages: one("t.csv", "where: [kind = cost-plus, kind != today, kind != 'cost'], select: id"), want: "id\n1\n"},

		{stages: one("odd.csv", "select: [k, n], map: func:twice, "+rename+", distinct: n"), want: in["odd.csv"]},
		{stages: "[{name: a, in: odd.csv, select: [k, n]}, {name: b, from: a, map: func:twice}, {name: c, from: b, steps: [" + rename + ", distinct: n]}]",
			want: in["odd.csv"]},
	} {
		for _, split := range []int64{1 << 20, 7} {
			got, err := runTables(c.stages, split, in)
			if c.fails == "" && (err != nil || got.Text != c.want) || c.fails != "" && (err == nil || !strings.Contains(err.Error(), c.fails)) {
				t.Errorf("%s\nsplit %d: got %q, %v; want %q%s", c.stages, split, got.Text, err, c.want, c.fails)
			}
		}
	}
}

// TestNewArgumentsOnlyWhereNeeded checks which jobs have arguments that earlier releases refuse.
func TestNewArgumentsOnlyWhereNeeded(t *testing.T) {
	const program = `select: k, map: func:twice, csv: {header: [k], comma: "\t"`
	for steps, want := range map[string]string{
		"where: [k >= M, k < 'Z z', k > 5, k > 2024-01-01], sort: k": "",
		"where: k > '100'":           "untyped",
		program + "}":                "assumed",
		program + ", quote: double}": "",
	} {
		spec, err := parseTables("[{name: s, in: t.csv, steps: ["+steps+"]}]", map[string]string{"t.csv": "k\n1\n"})
		if err != nil {
			t.Fatal(err)
		}
		args := fmt.Sprint(spec.Stages)
		for _, name := range []string{"untyped", "assumed"} {
			if has := strings.Contains(args, `"`+name+`":true`); has != (name == want) {
				t.Errorf("%s: has the argument %s: %t", steps, name, has)
			}
		}
	}
}
