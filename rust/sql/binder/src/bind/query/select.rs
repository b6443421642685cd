//! One SELECT. Its operators come in this order: FROM, WHERE, groups, HAVING, windows, set-returning functions, output
//! columns, ORDER BY, DISTINCT, LIMIT. With ORDER BY, the volatile and set-returning functions that no key needs come just
//! before LIMIT. In MySQL's dialect, DISTINCT comes before an ORDER BY of its own columns.

use aurora_datum::{Modifier, Result, SqlState, Type};
use aurora_sql_plan::{
    Aggregate, BaseColumn, Comparison, Expr, ExprKind, JoinKind, Plan, SetCall, Slot, SlotSet,
    SortKey,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{name_of, name_parts, refuse};
use sqlparser::ast;

use crate::bind::expr::compare::check_comparable;
use crate::bind::expr::without_parentheses;
use crate::bind::query::UNDECIDED;
use crate::bind::query::group::Groups;
use crate::bind::query::order::{Tail, directed, find_output};
use crate::bind::scope::{Clause, Column};
use crate::bind::{Binder, Rows, mysql, slots_read, syntax_error, unsupported};

pub(super) const OUTPUT_COLUMNS_MAX: usize = 1664;

/// A column of the select list, or a key that is computed with them.
pub(crate) struct Output<'t> {
    /// `None` for a key that is not part of the result.
    pub name: Option<String>,
    pub tree: Option<&'t ast::Expr>,
    pub value: Expr,
    pub modifier: Modifier,
    pub base: Option<BaseColumn>,
}

impl<'t> Output<'t> {
    pub fn of(column: &Column) -> Output<'t> {
        Output {
            name: Some(column.name.clone()),
            tree: None,
            value: column.expr(),
            modifier: column.modifier,
            base: column.base,
        }
    }
}

/// Sort keys and DISTINCT, as positions among the outputs.
#[derive(Default)]
pub(crate) struct Arrangement {
    order: Vec<(usize, SortKey)>,
    distinct: Option<Vec<usize>>,
}

impl Arrangement {
    fn is_key(&self, position: usize) -> bool {
        self.order.iter().any(|(key, _)| *key == position)
            || self.distinct.iter().flatten().any(|key| *key == position)
    }
}

/// The outputs of a SELECT in slots.
struct Projection {
    columns: Vec<Column>,
    /// The slot of every output, unnamed ones too.
    slots: Vec<Slot>,
    computed: Vec<(Slot, Expr)>,
}

/// The clauses of other dialects.
fn refuse_foreign_clauses(select: &ast::Select) -> Result<()> {
    let ast::Select {
        select_token: _,
        optimizer_hints: _,
        distinct: _,
        projection: _,
        from: _,
        selection: _,
        group_by: _,
        having: _,
        named_window: _,
        top_before_distinct: _,
        window_before_qualify: _,
        select_modifiers,
        top,
        exclude,
        into,
        lateral_views,
        prewhere,
        connect_by,
        cluster_by,
        distribute_by,
        sort_by,
        qualify,
        value_table_mode,
        flavor,
    } = select;
    let has_list = !(lateral_views.is_empty()
        && connect_by.is_empty()
        && cluster_by.is_empty()
        && distribute_by.is_empty()
        && sort_by.is_empty());
    let has_other = select_modifiers.is_some()
        || exclude.is_some()
        || prewhere.is_some()
        || value_table_mode.is_some();
    refuse(&[
        (into.is_some(), "SELECT INTO"),
        (top.is_some(), "TOP"),
        (qualify.is_some(), "QUALIFY"),
        (
            has_list || has_other || *flavor != ast::SelectFlavor::Standard,
            "this clause of SELECT",
        ),
    ])
}

/// Joins each row with the rows of set-returning functions. One that reads another's result comes after it.
pub(crate) fn with_set_calls(mut plan: Plan, mut calls: Vec<SetCall>, is_sorted: bool) -> Plan {
    while !calls.is_empty() {
        let pending: SlotSet = calls.iter().flat_map(|call| call.slots.clone()).collect();
        let (ready, later) = calls.into_iter().partition(|call| {
            call.arguments
                .iter()
                .all(|argument| argument.slots().is_disjoint(&pending))
        });
        plan = plan.joined(JoinKind::Inner, Plan::functions(ready), Vec::new());
        if let Plan::Join(join) = &mut plan {
            join.is_fixed = is_sorted || join.right.is_volatile();
        }
        calls = later;
    }
    plan
}

/// Lets a sort read the collation keys that the DISTINCT below it has computed.
fn reuse_distinct_keys(distinct: &Plan, order: &mut [SortKey]) {
    if let Plan::Distinct { input, keys } = distinct
        && let Plan::Compute { columns, .. } = &**input
    {
        for SortKey { value, .. } in order {
            let is_same = |(slot, key): &&(Slot, Expr)| keys.contains(slot) && key == value;
            if let Some((slot, _)) = columns.iter().find(is_same) {
                value.kind = ExprKind::Slot(*slot);
            }
        }
    }
}

impl Binder<'_> {
    /// Binds a SELECT in the current level. `expected` has the types that its literals and parameters take.
    pub(crate) fn select(
        &mut self,
        select: &ast::Select,
        mut tail: Tail<'_>,
        expected: &[(Type, Modifier)],
    ) -> Result<Rows> {
        refuse_foreign_clauses(select)?;
        let (group_by, has_rollup) = match &select.group_by {
            ast::GroupByExpr::Expressions(items, modifiers) if modifiers.is_empty() => {
                (items, false)
            }
            ast::GroupByExpr::Expressions(items, modifiers)
                if self.is_mysql() && *modifiers == [ast::GroupByWithModifier::Rollup] =>
            {
                (items, true)
            }
            _ => return unsupported("this form of GROUP BY"),
        };
        if select.projection.is_empty()
            && self.views.is_empty()
            && !matches!(select.distinct, None | Some(ast::Distinct::All))
        {
            return syntax_error("SELECT DISTINCT needs at least one column");
        }
        self.level.locks = tail.locks.to_vec();
        self.level.locks.append(&mut self.passed_locks);
        let from = self.from(&select.from)?;
        // PostgreSQL reads the select list before the conditions, but a bare parameter in it gets its type after them.
        let is_inferring = self.infers_parameters();
        let early = is_inferring
            .then(|| self.select_list(select, &UNDECIDED))
            .transpose()?;
        let conditions = self.where_clause(select.selection.as_ref())?;
        let by_relevance = match self.is_mysql() && tail.order.is_empty() {
            true => mysql::relevance_order(&conditions)?,
            false => None,
        };
        let mut plan = from.filtered(conditions);
        let mut outputs = early.map_or_else(|| self.select_list(select, expected), Ok)?;
        if self.is_mysql() {
            let is_distinct = !matches!(select.distinct, None | Some(ast::Distinct::All));
            self.mysql_outputs(&mut outputs, is_distinct, !group_by.is_empty())?;
        }
        if self.is_mysql()
            && (!group_by.is_empty() || select.having.is_some() || !tail.order.is_empty())
        {
            self.level.mysql.add_aliases(&outputs);
        }
        let groups = (!is_inferring)
            .then(|| self.group_by(group_by, &outputs))
            .transpose()?;
        let mut having = select
            .having
            .as_ref()
            .map(|having| self.condition(Clause::Having, having))
            .transpose()?;
        let visible = outputs.len();
        for (at, output) in outputs.iter_mut().enumerate().filter(|_| is_inferring) {
            self.leave_fields_untyped(&output.value);
            if output.value.ty == Type::Unknown {
                output.value = self.as_expected(output.value.clone(), expected.get(at))?;
            }
        }
        let arrangement = self.arrangement(select.distinct.as_ref(), tail, &mut outputs)?;
        // It also reads GROUP BY after HAVING and ORDER BY.
        let mut groups = groups.map_or_else(|| self.group_by(group_by, &outputs[..visible]), Ok)?;
        self.add_presences(&mut plan);
        let level = &self.level;
        let is_grouped = !(group_by.is_empty()
            && (having.is_none() || self.is_mysql())
            && level.aggregates.is_empty()
            && level.groupings.is_empty());
        let is_derived = is_grouped
            || arrangement.distinct.is_some()
            || !level.windows.is_empty()
            || !level.set_calls.is_empty();
        if !is_grouped {
            plan = plan.filtered(Vec::from_iter(having.take()));
        }
        if is_grouped && self.is_mysql() {
            groups.determined = mysql::determined_by(&groups, &plan);
        }
        if !tail.locks.is_empty() {
            if !is_derived {
                return self.locking_select(plan, outputs, arrangement, tail);
            }
            refuse(&[(
                !self.is_mysql(),
                "FOR UPDATE with groups, DISTINCT, window functions or set-returning functions",
            )])?;
            plan = self.locked(plan, Vec::new(), Vec::new(), tail, &mut [])?;
            tail.locks = &[];
        }
        if is_grouped {
            let order = if has_rollup {
                self.roll_up(&mut groups, &mut having)?
            } else {
                Vec::new()
            };
            plan = self
                .grouped(plan, groups, having, &mut outputs)?
                .sorted(order);
        }
        let mut read = SlotSet::new();
        for window in &self.level.windows {
            let order = window.order.iter().map(|key| &key.value);
            for key in window.partition.iter().chain(order) {
                key.add_slots(&mut read);
            }
        }
        plan = self.with_set_calls_for(plan, read);
        for mut window in std::mem::take(&mut self.level.windows) {
            window.input = plan;
            plan = Plan::Window(Box::new(window));
        }
        plan = plan.sorted(Vec::from_iter(by_relevance.filter(|_| !is_derived)));
        self.arranged(plan, outputs, arrangement, tail)
    }

    /// Joins the rows with the set-returning functions on which these slots depend. The others stay for later.
    fn with_set_calls_for(&mut self, plan: Plan, mut read: SlotSet) -> Plan {
        let is_read =
            |call: &SetCall, read: &SlotSet| call.slots.iter().any(|slot| read.contains(slot));
        // A call comes after those in its arguments.
        for call in self.level.set_calls.iter().rev() {
            if is_read(call, &read) {
                call.arguments.iter().for_each(|of| of.add_slots(&mut read));
            }
        }
        let calls = self
            .level
            .set_calls
            .extract_if(.., |call| is_read(call, &read));
        with_set_calls(plan, calls.collect(), false)
    }

    pub(crate) fn where_clause(&mut self, tree: Option<&ast::Expr>) -> Result<Vec<Expr>> {
        tree.into_iter()
            .map(|tree| self.condition(Clause::Plain("WHERE"), tree))
            .collect()
    }

    /// Binds the named windows, and the select list that may use them.
    fn select_list<'t>(
        &mut self,
        select: &'t ast::Select,
        expected: &[(Type, Modifier)],
    ) -> Result<Vec<Output<'t>>> {
        self.define_windows(&select.named_window)?;
        self.outputs(&select.projection, expected)
    }

    /// Gives a literal or a parameter in a select list the type that is expected there, or else `text`.
    fn as_expected(&mut self, value: Expr, expected: Option<&(Type, Modifier)>) -> Result<Expr> {
        match expected {
            _ if self.is_mysql() => Ok(value),
            Some(&(declared, modifier)) if value.ty == Type::Unknown => {
                self.deduce_domain(&value, declared);
                let (ty, modifier) = declared.base_with(modifier);
                let value = self.with_fields(value, ty, modifier)?;
                self.cast(value, ty)
            }
            _ => self.typed(value),
        }
    }

    pub(crate) fn outputs<'t>(
        &mut self,
        items: &'t [ast::SelectItem],
        expected: &[(Type, Modifier)],
    ) -> Result<Vec<Output<'t>>> {
        let mut outputs = Vec::new();
        for item in items {
            if let ast::SelectItem::UnnamedExpr(tree) = item
                && let Some(columns) = self.starred(tree)?
            {
                outputs.extend(columns.iter().map(Output::of));
                continue;
            }
            let fields = match item {
                ast::SelectItem::UnnamedExpr(tree) => self.all_fields(tree)?,
                ast::SelectItem::QualifiedWildcard(
                    ast::SelectItemQualifiedWildcardKind::ObjectName(name),
                    _,
                ) => self.variable_fields(name),
                _ => None,
            };
            if let Some(fields) = fields {
                for (name, value) in fields {
                    let value = self.typed(value)?;
                    outputs.push(Output {
                        name: Some(name),
                        tree: None,
                        modifier: self.modifier_of(&value),
                        base: None,
                        value,
                    });
                }
                continue;
            }
            let (tree, name) = match item {
                ast::SelectItem::UnnamedExpr(tree) if self.is_mysql() => mysql::named(tree),
                ast::SelectItem::ExprWithAlias { expr, alias } if self.is_mysql() => {
                    (mysql::named(expr).0, name_of(alias))
                }
                ast::SelectItem::UnnamedExpr(tree) => (tree, String::new()),
                ast::SelectItem::ExprWithAlias { expr, alias } => (expr, name_of(alias)),
                _ => {
                    self.note_wildcard(item);
                    let columns = self
                        .wildcard(item)
                        .map_err(|error| self.locate(error, item))?;
                    outputs.extend(
                        columns
                            .iter()
                            .filter(|of| !of.shape.is_invisible)
                            .map(Output::of),
                    );
                    continue;
                }
            };
            let renamed = self.renamed_count();
            let value = self.expr(tree)?;
            let name = match item {
                ast::SelectItem::UnnamedExpr(_) if self.is_mysql() => {
                    self.catalog_name(&value).unwrap_or(name)
                }
                ast::SelectItem::UnnamedExpr(_) => {
                    let name = self.unaliased_name(tree);
                    self.note_output(tree, &name, renamed);
                    name
                }
                _ => name,
            };
            let value = self.as_expected(value, expected.get(outputs.len()))?;
            let modifier = match without_parentheses(tree) {
                // The cast of a constant is folded, which leaves no trace of the length.
                ast::Expr::Cast { data_type, .. } if !self.is_mysql() => self.type_of(data_type)?.1,
                _ => self.modifier_of(&value),
            };
            let base = (self.column_of(&value))
                .filter(|column| (column.ty, column.modifier) == (value.ty, modifier))
                .and_then(|column| column.base);
            outputs.push(Output {
                base,
                name: Some(name),
                tree: Some(tree),
                modifier,
                value,
            });
        }
        self.note_outputs(items, &outputs);
        match outputs.len() <= OUTPUT_COLUMNS_MAX {
            true => Ok(outputs),
            false => fail(
                SqlState::TOO_MANY_COLUMNS,
                format!("a select list can have at most {OUTPUT_COLUMNS_MAX} entries"),
            ),
        }
    }

    fn wildcard(&self, item: &ast::SelectItem) -> Result<&[Column]> {
        use ast::{SelectItem as Item, SelectItemQualifiedWildcardKind as Of};
        let is_plain = |options: &ast::WildcardAdditionalOptions| {
            *options == ast::WildcardAdditionalOptions::default()
        };
        match item {
            Item::Wildcard(_) if self.level.scope.relations.is_empty() => {
                syntax_error("SELECT * needs a FROM clause").map_err(|error| error.mysql(1096))
            }
            Item::Wildcard(options) if is_plain(options) => Ok(&self.level.scope.columns),
            Item::QualifiedWildcard(Of::ObjectName(name), options) if is_plain(options) => {
                Ok(&self
                    .qualifier(&name_parts(name)?)
                    .map_err(|error| error.mysql(1051))?
                    .columns)
            }
            _ => unsupported(format_args!("the select item {item}")),
        }
    }

    /// The position of a key among the outputs. A key that is not there is added without a name.
    fn output_for<'t>(
        &mut self,
        tree: &'t ast::Expr,
        outputs: &mut Vec<Output<'t>>,
        clause: &str,
    ) -> Result<usize> {
        let position = match find_output(self.dialect, tree, outputs, clause)
            .map_err(|error| self.locate(error, tree))?
        {
            Some(position) => {
                self.note_repeated(outputs[position].tree, tree);
                position
            }
            None => {
                let value = self.expr(tree)?;
                outputs
                    .iter()
                    .position(|output| {
                        output.value == value
                            // `CAST(an_enum AS CHAR)` has the column's value, but sorts as text.
                            && output.value.shape.labels.is_some() == value.shape.labels.is_some()
                            && output.value.derivation().collation()
                                == value.derivation().collation()
                    })
                    .unwrap_or_else(|| {
                        outputs.push(Output {
                            name: None,
                            tree: Some(tree),
                            value,
                            modifier: Modifier::None,
                            base: None,
                        });
                        outputs.len() - 1
                    })
            }
        };
        outputs[position].value = self.typed(outputs[position].value.clone())?;
        Ok(position)
    }

    pub(crate) fn arrangement<'t>(
        &mut self,
        distinct: Option<&'t ast::Distinct>,
        tail: Tail<'t>,
        outputs: &mut Vec<Output<'t>>,
    ) -> Result<Arrangement> {
        let (visible, mut arrangement) = (outputs.len(), Arrangement::default());
        for key in tail.order {
            let position = self.output_for(&key.expr, outputs, "ORDER BY")?;
            arrangement.order.push((
                position,
                directed(self.dialect, outputs[position].value.clone(), key)?,
            ));
        }
        let keys: Vec<usize> = match distinct {
            None | Some(ast::Distinct::All) => return Ok(arrangement),
            Some(ast::Distinct::Distinct) if self.is_mysql() => {
                if !self.allows_ungrouped() {
                    mysql::check_distinct_order(outputs.split_at(visible))?;
                }
                (0..visible).collect()
            }
            Some(ast::Distinct::Distinct) if outputs.len() > visible => {
                let message =
                    "for SELECT DISTINCT, ORDER BY expressions must appear in select list";
                return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
            }
            Some(ast::Distinct::Distinct) => (0..visible).collect(),
            Some(ast::Distinct::On(trees)) => {
                let keys = trees
                    .iter()
                    .map(|tree| self.output_for(tree, outputs, "DISTINCT ON"))
                    .collect::<Result<Vec<_>>>()?;
                let leading: Vec<usize> = arrangement
                    .order
                    .iter()
                    .map(|(position, _)| *position)
                    .take_while(|position| keys.contains(position))
                    .collect();
                if leading.len() < arrangement.order.len()
                    && keys.iter().any(|key| !leading.contains(key))
                {
                    let message =
                        "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
                    return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
                }
                keys
            }
        };
        for key in &keys {
            outputs[*key].value = self.typed(outputs[*key].value.clone())?;
            check_comparable(outputs[*key].value.ty)?;
        }
        Ok(Arrangement {
            distinct: Some(keys),
            ..arrangement
        })
    }

    /// Groups the rows, and rewrites all that is computed from the groups.
    fn grouped(
        &mut self,
        plan: Plan,
        mut groups: Groups,
        mut having: Option<Expr>,
        outputs: &mut [Output<'_>],
    ) -> Result<Plan> {
        for (slot, key) in &groups.keys {
            self.note_records(*slot, key.ty, std::slice::from_ref(key));
        }
        let read = slots_read(groups.keys.iter().map(|(_, key)| key));
        let input = self.with_set_calls_for(plan, read);
        let mut after = std::mem::take(&mut self.level.set_calls);
        let slots = input.slots();
        let mut groupings = Vec::new();
        for (slot, arguments) in &self.level.groupings {
            let Some(keys) = arguments
                .iter()
                .map(|argument| groups.position(&self.group_value(argument.clone()).ok()?))
                .collect()
            else {
                return fail(
                    SqlState::GROUPING_ERROR,
                    "the arguments of GROUPING must be grouping expressions",
                );
            };
            groupings.push((*slot, keys));
        }
        let mut windows: Vec<Plan> = self
            .level
            .windows
            .drain(..)
            .map(|window| Plan::Window(Box::new(window)))
            .collect();
        for (output, key) in &groups.outputs {
            outputs[*output].value.kind = ExprKind::Slot(groups.keys[*key].0);
        }
        self.check_direct_arguments(&mut groups, &slots)?;
        let values = outputs
            .iter_mut()
            .map(|output| &mut output.value)
            .chain(&mut having);
        let values = values
            .chain(windows.iter_mut().flat_map(Plan::exprs_mut))
            .chain(after.iter_mut().flat_map(|call| &mut call.arguments));
        for value in values {
            self.over_groups(value, &mut groups, &slots)?;
        }
        self.level.set_calls = after;
        for window in windows {
            if let Plan::Window(window) = window {
                self.level.windows.push(*window);
            }
        }
        let (Groups { keys, sets, .. }, calls) =
            (groups, std::mem::take(&mut self.level.aggregates));
        Ok(Plan::Aggregate(Box::new(Aggregate {
            input,
            keys,
            sets,
            calls,
            groupings,
            presorted: Vec::new(),
            rows: 0.0,
        }))
        .filtered(Vec::from_iter(having)))
    }

    fn projection(&mut self, plan: &Plan, outputs: Vec<Output<'_>>) -> Projection {
        // A column of an outer query is copied, because an outer join above may set this query's slots to null.
        // So is a repeated column, because a grouping set above may have only one of the two.
        let own = plan.slots();
        let (mut computed, mut columns, mut slots) = (Vec::new(), Vec::new(), Vec::new());
        for Output {
            name,
            value,
            modifier,
            base,
            tree: _,
        } in outputs
        {
            let (ty, shape) = (value.ty, value.shape);
            let slot = value
                .as_slot()
                .filter(|slot| own.contains(slot) && !slots.contains(slot))
                .unwrap_or_else(|| {
                    let slot = self.new_slot(name.as_deref().unwrap_or("key"));
                    self.note_records(slot, ty, std::slice::from_ref(&value));
                    computed.push((slot, value));
                    slot
                });
            slots.push(slot);
            self.passed.insert(slot);
            columns.extend(name.map(|name| Column {
                name,
                slot,
                ty,
                modifier,
                base,
                shape,
            }));
        }
        Projection {
            columns,
            slots,
            computed,
        }
    }

    pub(crate) fn arranged(
        &mut self,
        mut plan: Plan,
        outputs: Vec<Output<'_>>,
        arrangement: Arrangement,
        tail: Tail<'_>,
    ) -> Result<Rows> {
        let mut set_calls = std::mem::take(&mut self.level.set_calls);
        let generated: SlotSet = set_calls
            .iter()
            .flat_map(|call| call.slots.clone())
            .collect();
        let is_set = |position: usize| {
            !generated.is_empty() && !outputs[position].value.slots().is_disjoint(&generated)
        };
        let is_sorted = !arrangement.order.is_empty() && !self.is_mysql();
        // Set-returning functions run side by side, so a key that needs one has all of them run early.
        let are_sets_late =
            is_sorted && !(0..outputs.len()).any(|at| is_set(at) && arrangement.is_key(at));
        // MySQL assigns variables as it sends a row, unless it needs the values to arrange the rows. So the rows before an
        // offset call no function either.
        let assigns = |at: usize| {
            outputs[at].value.assigns_user_variable()
                || tail.offset.is_some() && outputs[at].value.contains(&Expr::is_volatile_routine)
        };
        let assigns_last = self.is_mysql()
            && arrangement.distinct.is_none()
            && (0..outputs.len()).any(assigns)
            && !(0..outputs.len()).any(|at| assigns(at) && arrangement.is_key(at));
        let is_late = |at: &usize| match is_set(*at) {
            true => are_sets_late,
            false => {
                (is_sorted || assigns_last)
                    && !arrangement.is_key(*at)
                    && outputs[*at].value.is_volatile()
            }
        };
        let distinct = arrangement.distinct.as_ref().map(|keys| {
            Vec::from_iter(
                keys.iter()
                    .map(|at| (*at, outputs[*at].value.ty, outputs[*at].value.shape)),
            )
        });
        let late: Vec<usize> = (0..outputs.len()).filter(is_late).collect();
        if !are_sets_late {
            plan = with_set_calls(plan, std::mem::take(&mut set_calls), false);
        }
        let Projection {
            columns,
            slots,
            computed,
        } = self.projection(&plan, outputs);
        let (late, early) =
            (computed.into_iter()).partition(|(slot, _)| late.iter().any(|at| slots[*at] == *slot));
        plan = plan.computing(early);
        // Fewer rows are sorted once the duplicates are gone. The optimizer moves a DISTINCT below a sort only if
        // no collation key is computed between them.
        let is_distinct_first = self.is_mysql()
            && (arrangement.distinct.as_ref())
                .is_some_and(|keys| arrangement.order.iter().all(|(at, _)| keys.contains(at)));
        let (mut keys, mut order, mut tied) = (Vec::new(), Vec::new(), Vec::new());
        for (position, key) in arrangement.order {
            let value = Expr::slot(slots[position], key.value.ty).with_shape(key.value.shape);
            order.push(self.slot_for(
                self.collated(Comparison::Eq, value.clone())?,
                "key",
                &mut tied,
            ));
            keys.push(SortKey {
                value: self.sort_value(value)?,
                ..key
            });
        }
        let mut distinct = distinct.map(|keys| {
            keys.into_iter()
                .map(|(at, ty, shape)| Expr::slot(slots[at], ty).with_shape(shape))
        });
        if let Some(values) = distinct.take_if(|_| is_distinct_first) {
            plan = self.distinct_by(plan, values)?;
            reuse_distinct_keys(&plan, &mut keys);
        }
        plan = plan.sorted(keys).computing(tied);
        if let Some(values) = distinct {
            plan = self.distinct_by(plan, values)?;
        }
        if assigns_last {
            return Ok(Rows::new(
                self.limit(plan, tail, order)?.computing(late),
                columns,
            ));
        }
        let plan = with_set_calls(plan, set_calls, true).computing(late);
        Ok(Rows::new(self.limit(plan, tail, order)?, columns))
    }

    /// Locks the rows in the order of the keys, which may read the `computed` columns.
    fn locked(
        &mut self,
        mut plan: Plan,
        computed: Vec<(Slot, Expr)>,
        keys: Vec<SortKey>,
        tail: Tail<'_>,
        outputs: &mut [Output<'_>],
    ) -> Result<Plan> {
        let ((locks, inner), mut recheck) = (
            self.row_locks(tail.locks, &mut plan)?,
            plan.row_conditions(),
        );
        recheck.extend_from_slice(&inner.conditions);
        // MySQL reads its rows again after a wait.
        let mut outer_joins = match self.is_mysql() {
            true => Vec::new(),
            false => plan.outer_matches(),
        };
        inner.inline(
            outputs
                .iter_mut()
                .map(|output| &mut output.value)
                .chain(outer_joins.iter_mut().flat_map(|of| &mut of.conditions))
                .chain(&mut recheck),
        )?;
        Ok(Plan::Lock {
            locks,
            outer_joins,
            recheck,
            input: Box::new(plan.computing(computed).sorted(keys)),
        })
    }

    /// FOR UPDATE computes the outputs last, because taking a lock can bring a newer row.
    fn locking_select(
        &mut self,
        plan: Plan,
        mut outputs: Vec<Output<'_>>,
        arrangement: Arrangement,
        tail: Tail<'_>,
    ) -> Result<Rows> {
        let (mut positions, mut keys, mut early) = (Vec::new(), Vec::new(), Vec::new());
        for (position, key) in arrangement.order {
            let value = &mut outputs[position].value;
            // A second call would give another value than the one that the rows are sorted by.
            if value.is_volatile() {
                let slot = self.new_slot("key");
                let read = Expr::slot(slot, value.ty).with_shape(value.shape);
                early.push((slot, std::mem::replace(value, read)));
            }
            positions.push(position);
            keys.push(SortKey {
                value: self.sort_value(value.clone())?,
                ..key
            });
        }
        let plan = self.locked(plan, early, keys, tail, &mut outputs)?;
        let Projection {
            columns,
            slots,
            computed,
        } = self.projection(&plan, outputs);
        let order = positions.iter().map(|position| slots[*position]).collect();
        let plan = self.limit(plan.computing(computed), tail, order)?;
        Ok(Rows { plan, columns })
    }
}
