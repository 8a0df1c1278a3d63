# tests/interop/source_histories.py: a seeded history of one table in a source database, and its comparison.
"""Statements write, change and delete rows and their keys. Between them are TRUNCATE and migrations."""

import itertools
import random

from source_columns import comparable

COLUMNS, FIRST_ROWS, STATEMENTS, MIGRATIONS = 9, 12, 30, 2
# After the other kinds, the source has changed older rows or their keys without an event.
SHOWN_KINDS = ("add", "drop", "widen")
MIGRATION_KINDS = ("add", "add_with_default", "drop", "rename", "widen", "widen", "widen_key", "rename_key")


class History:
    def __init__(self, seed, database, form):
        self.draw, self.database, self.form = random.Random(seed), database, form
        self.name, self.types = f"{form}_{seed}", database.types
        self.names, self.ids, self.key = itertools.count(), itertools.count(1), ["id"]
        # ExtractNewRecordState drops TRUNCATE, and a truncation needs a topic with one partition.
        self.truncates = form != "flat" and self.draw.random() < 0.3
        self.partitions = 1 if self.truncates else self.draw.choice((1, 3))
        self.has_full_identity = self.draw.random() < 0.5
        self.columns = dict(map(self.new_column, self.draw.sample(sorted(self.types), COLUMNS)))
        self.rows, self.migrations = [], []

    def is_shown_by_records(self):
        """Whether a table can be equal without a snapshot. Events without a schema do not show a changed type."""
        has_all_values = self.has_full_identity or self.database.sends_every_value
        return self.form != "bare" and has_all_values and set(self.migrations) <= set(SHOWN_KINDS)

    def new_column(self, kind):
        return f"c{next(self.names)}_{kind}", self.types[kind]

    def declared(self):
        return ", ".join(
            [f"{self.key[0]} int", *(f"{name} {column.declared}" for name, column in self.columns.items())]
        )

    def value(self, column):
        chance = self.draw.random()
        if chance < 0.2 and column.large and (column.has_mark or self.has_full_identity):
            return column.large(self.draw)
        return "null" if chance > 0.9 else column.literal(self.draw)

    def beginning(self):
        columns = "".join(f", {name} {column.sql} null" for name, column in self.columns.items())
        statements = [f"create table {self.name} (id integer primary key, region integer not null{columns})"]
        statements += self.database.after_create(self.name, self.columns, self.has_full_identity)
        return statements + [self.insert() for _ in range(FIRST_ROWS)]

    def insert(self):
        self.rows.append(next(self.ids))
        values = "".join(f", {self.value(column)}" for column in self.columns.values())
        names = ", ".join([self.key[0], "region", *self.columns])
        return f"insert into {self.name} ({names}) values ({self.rows[-1]}, {self.draw.randrange(3)}{values})"

    def update(self, row):
        names = self.draw.sample(sorted(self.columns), 2)
        changes = ", ".join(f"{name} = {self.value(self.columns[name])}" for name in names)
        return f"update {self.name} set {changes} where {self.key[0]} = {row}"

    def statement(self):
        chance = self.draw.random()
        if chance < 0.3 or len(self.rows) < 4:
            return self.insert()
        row = self.draw.choice(self.rows)
        if chance < 0.75:
            return self.update(row)
        self.rows.remove(row)
        if chance < 0.92:
            return f"delete from {self.name} where {self.key[0]} = {row}"
        self.rows.append(next(self.ids))
        return f"update {self.name} set {self.key[0]} = {self.rows[-1]} where {self.key[0]} = {row}"

    def migration(self):
        kind, alter = self.draw.choice(MIGRATION_KINDS), f"alter table {self.name}"
        name = self.draw.choice(sorted(self.columns))
        # Without a schema, no event shows that a time of day has another unit.
        narrow = [
            one
            for one, column in self.columns.items()
            if column.wider and (self.form != "bare" or column.wider != "clock6")
        ]
        if (kind == "widen" and not narrow) or (kind == "widen_key" and len(self.key) > 1):
            kind = "add"
        self.migrations.append(kind)
        if kind.startswith("add"):
            name, column = self.new_column(self.draw.choice(("int4", "name", "int8")))
            self.columns[name] = column
            default = f" default {self.draw.randrange(1, 99)}" if kind == "add_with_default" else ""
            return f"{alter} add column {name} {column.sql}{default}"
        if kind == "drop":
            del self.columns[name]
            return f"{alter} drop column {name}"
        if kind == "rename":
            self.columns[f"{name}_r"] = self.columns.pop(name)
            return f"{alter} rename column {name} to {name}_r"
        if kind == "widen":
            name = self.draw.choice(narrow)
            self.columns[name] = self.types[self.columns[name].wider]
            return f"{alter} {self.database.retype(name, self.columns[name].sql)}"
        if kind == "rename_key":
            self.key[0] += "_r"
            return f"{alter} rename column {self.key[0][:-2]} to {self.key[0]}"
        self.key.append("region")
        return f"{alter} {self.database.drop_key(self.name)}, add primary key ({', '.join(self.key)})"

    def changes(self):
        """In parts, of which all but the first begin with a migration. The last statement is an insert, because only an
        event shows a migration."""
        steps = [self.statement] * STATEMENTS + [self.migration] * MIGRATIONS + [self.truncate] * self.truncates
        self.draw.shuffle(steps)
        parts = [[]]
        for step in (*steps, self.insert):
            if step == self.migration:
                parts.append([])
            parts[-1].append(step())
        return parts

    def truncate(self):
        self.rows.clear()
        return f"truncate table {self.name}"

    def traits(self):
        types = {name.split("_")[1] for name in self.columns}
        return {f"{self.form} {self.partitions}", *types, *self.migrations, *["truncate"] * self.truncates}

    def kinds(self):
        """How each column is compared."""
        return dict.fromkeys([self.key[0], "region"], "number") | {n: c.kind for n, c in self.columns.items()}

    def select_all(self):
        selected = {n: self.columns[n].select.format(n) if n in self.columns else n for n in self.kinds()}
        return self.database.select(self.name, selected)


def difference(kinds, source_rows, table_rows, status):
    """Empty if the rows are equal. The table's status names the column that has all values of a widened field."""
    widest = {one["column"]: one["widest"] for one in status["widened"]}

    def cells(row, is_of_table):
        for name, kind in kinds.items():
            value = row.get(widest.get(name, name) if is_of_table else name)
            try:
                yield name, comparable(kind, value, is_of_table)
            except (ValueError, ArithmeticError, TypeError, AttributeError):
                yield name, f"not a {kind}: {value}"

    wanted = {tuple(cells(row, False)) for row in source_rows}
    got = [tuple(cells(row, True)) for row in table_rows]
    if len(got) == len(wanted) and set(got) == wanted:
        return ""
    by_key = {row[0]: row for row in got}
    wrong = [(a, b) for row in wanted for a, b in zip(row, by_key.get(row[0], ()), strict=False) if a != b]
    return f"{len(got)} rows for {len(wanted)}; {str(wrong[:1])[:300]}"
