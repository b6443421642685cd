-- A record that stands for all outputs must have as many fields.
CREATE FUNCTION corner(OUT x int, OUT y int) LANGUAGE sql AS 'SELECT ROW(4, 5)';
= CREATE FUNCTION
SELECT * FROM corner();
: x integer | y integer
| 4 | 5
CREATE FUNCTION wide_corner(OUT x int, OUT y int) LANGUAGE sql AS 'SELECT ROW(4, 5, 6)';
= CREATE FUNCTION
SELECT * FROM wide_corner();
! 42804
CREATE FUNCTION narrow_corner(OUT x int, OUT y int) LANGUAGE sql AS 'SELECT ROW(4)';
= CREATE FUNCTION
SELECT * FROM narrow_corner();
! 42804

-- Inputs do not name a procedure that has an output in the place of one.
CREATE PROCEDURE tally(a int, OUT b int) LANGUAGE sql AS 'SELECT a';
= CREATE PROCEDURE
CREATE PROCEDURE tally(a int, b int) LANGUAGE sql AS 'SELECT a';
= CREATE PROCEDURE
DROP PROCEDURE tally(IN int, IN int);
= DROP PROCEDURE
SELECT pronargs FROM pg_proc WHERE proname = 'tally';
: pronargs smallint
| 1
DROP PROCEDURE tally(int, int);
= DROP PROCEDURE
