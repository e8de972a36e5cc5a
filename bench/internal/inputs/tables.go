package inputs

import "strings"

// OrdersQuery returns the table of the SQL cases. It has verbs for a seed and the number of rows.
const OrdersQuery = `
	SELECT %[1]d + i AS id, DATE '2020-01-01' + (hash(id, 1) %% 2500)::INT AS day, 'shop' || hash(id, 2) %% 1000 AS shop,
		(hash(id, 3) %% 50 + 1)::INT AS units, (hash(id, 4) %% 9000000 / 100)::DECIMAL(15, 2) AS price
	FROM range(%[2]d) t(i)`

// These query that table. Their results are exact and ordered, so any engine must write the same bytes.
const (
	FilterQuery = `SELECT sum(price) AS total FROM read_parquet(%s) WHERE day >= '2024-01-01' AND units < 20`
	ReportQuery = `SELECT shop, count(*) AS orders, sum(units) AS sold, sum(price) AS total, max(price) AS highest
		FROM read_parquet(%s) GROUP BY shop ORDER BY shop`
)

// SQLString quotes a string for DuckDB.
func SQLString(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
