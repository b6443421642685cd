SHOW standard_conforming_strings;
: standard_conforming_strings text
| on
= SHOW
SHOW client_encoding;
: client_encoding text
| UTF8
= SHOW
SHOW DateStyle;
: DateStyle text
| ISO, MDY
= SHOW
SET TIME ZONE 'Asia/Kolkata';
= SET
SELECT timestamptz '2020-01-01 00:00+00' AS a, timestamptz '2020-01-01' AT TIME ZONE 'UTC' AS b;
: a timestamp with time zone | b timestamp without time zone
| 2020-01-01 05:30:00+05:30 | 2019-12-31 18:30:00
RESET timezone;
= RESET
SHOW TIME ZONE;
: TimeZone text
| UTC
= SHOW
-- A rollback undoes SET. SET LOCAL ends with the transaction.
BEGIN;
= BEGIN
SET timezone TO 'America/New_York';
= SET
ROLLBACK;
= ROLLBACK
SHOW timezone;
: TimeZone text
| UTC
= SHOW
BEGIN;
= BEGIN
SET application_name = 'kept';
= SET
SET LOCAL timezone = 'America/New_York';
= SET
SELECT timestamptz '2020-07-01 12:00+00';
: timestamptz timestamp with time zone
| 2020-07-01 08:00:00-04
COMMIT;
= COMMIT
SELECT current_setting('timezone'), current_setting('application_name');
: current_setting text | current_setting text
| UTC | kept
SET statement_timeout = 60000;
= SET
SHOW statement_timeout;
: statement_timeout text
| 1min
= SHOW
SET statement_timeout TO DEFAULT;
= SET
SHOW statement_timeout;
: statement_timeout text
| 0
= SHOW
SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ;
= SET
SHOW transaction_isolation;
: transaction_isolation text
| repeatable read
= SHOW
SET missing = 1;
! 42704
SHOW missing;
! 42704
SET timezone = 'Nowhere/Land';
! 22023
SET statement_timeout = 'soon';
! 22023
