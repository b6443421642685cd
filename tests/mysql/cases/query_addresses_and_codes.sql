-- IP addresses, sets of bits, Soundex codes and periods.
SELECT INET6_NTOA(INET6_ATON('1.2.3.4')) a, INET6_NTOA(INET6_ATON('01.002.3.4')) b, INET6_NTOA(INET6_ATON('1.2.3')) c, INET6_NTOA(INET6_ATON('1.2.3.256')) d, INET6_NTOA(INET6_ATON('+1.2.3.4')) e, INET6_NTOA(INET6_ATON('::')) f, INET6_NTOA(INET6_ATON('::1')) g, INET6_NTOA(INET6_ATON('::1.2.3.4')) h, INET6_NTOA(INET6_ATON('::FFFF:1.2.3.4')) i, INET6_NTOA(INET6_ATON('1:0:2:0:4:5:6:7')) j, INET6_NTOA(INET6_ATON('0:1:2:3:4:5:6:7')) k, INET6_NTOA(INET6_ATON('1:2:3:4:5:6:7::')) l, INET6_NTOA(INET6_ATON('1:0:2:0:0:5:6:7')) m, INET6_NTOA(INET6_ATON('1::2::3')) n, INET6_NTOA(INET6_ATON(NULL)) o;
: a text | b text | c text | d text | e text | f text | g text | h text | i text | j text | k text | l text | m text | n text | o text
| 1.2.3.4 | 1.2.3.4 | NULL | NULL | NULL | :: | ::1 | ::1.2.3.4 | ::ffff:1.2.3.4 | 1::2:0:4:5:6:7 | ::1:2:3:4:5:6:7 | 1:2:3:4:5:6:7:: | 1:0:2::5:6:7 | NULL | NULL
SELECT IS_IPV4('1.2.3.4') a, IS_IPV4('01.002.3.4') b, IS_IPV4('1.2.3') c, IS_IPV4('1.2.3.256') d, IS_IPV4('+1.2.3.4') e, IS_IPV4('::') f, IS_IPV4('::1') g, IS_IPV4('::1.2.3.4') h, IS_IPV4('::FFFF:1.2.3.4') i, IS_IPV4('1:0:2:0:4:5:6:7') j, IS_IPV4('0:1:2:3:4:5:6:7') k, IS_IPV4('1:2:3:4:5:6:7::') l, IS_IPV4('1:0:2:0:0:5:6:7') m, IS_IPV4('1::2::3') n, IS_IPV4(NULL) o;
: a integer | b integer | c integer | d integer | e integer | f integer | g integer | h integer | i integer | j integer | k integer | l integer | m integer | n integer | o integer
| 1 | 1 | 0 | 0 | 0 | 0 | 0 | 0 | 0 | 0 | 0 | 0 | 0 | 0 | NULL
SELECT IS_IPV6('1.2.3.4') a, IS_IPV6('01.002.3.4') b, IS_IPV6('1.2.3') c, IS_IPV6('1.2.3.256') d, IS_IPV6('+1.2.3.4') e, IS_IPV6('::') f, IS_IPV6('::1') g, IS_IPV6('::1.2.3.4') h, IS_IPV6('::FFFF:1.2.3.4') i, IS_IPV6('1:0:2:0:4:5:6:7') j, IS_IPV6('0:1:2:3:4:5:6:7') k, IS_IPV6('1:2:3:4:5:6:7::') l, IS_IPV6('1:0:2:0:0:5:6:7') m, IS_IPV6('1::2::3') n, IS_IPV6(NULL) o;
: a integer | b integer | c integer | d integer | e integer | f integer | g integer | h integer | i integer | j integer | k integer | l integer | m integer | n integer | o integer
| 0 | 0 | 0 | 0 | 0 | 1 | 1 | 1 | 1 | 1 | 1 | 1 | 1 | 0 | NULL
SELECT INET6_ATON('1::2') a, INET6_NTOA('abcd') b, INET6_NTOA(x'01020304') c, INET6_NTOA(x'01') d, LENGTH(RANDOM_BYTES(9)) e, RANDOM_BYTES(16) = RANDOM_BYTES(16) f;
: a binary | b text | c text | d text | e integer | f integer
| 0x00010000000000000000000000000002 | NULL | 1.2.3.4 | NULL | 9 | 0
SELECT RANDOM_BYTES(0) a;
! 1690
SELECT SOUNDEX('') a, SOUNDEX('12') b, SOUNDEX('Tymczak') c, SOUNDEX('éric') d, SOUNDEX('Müller') e, SOUNDEX('Pfister') f, SOUNDEX(' a b-b') g, SOUNDEX('Quadratically') h;
: a text | b text | c text | d text | e text | f text | g text | h text
| "" | "" | T520 | é620 | M460 | P236 | A100 | Q36324
SELECT MAKE_SET(0, 'a', NULL, 3) a, MAKE_SET(7, 'a', NULL, 3) b, MAKE_SET(-1, 'a', NULL, 3) c, MAKE_SET(1 | 4, 'a', NULL, 3) d, MAKE_SET('4', 'a', NULL, 3) e, MAKE_SET(NULL, 'a', NULL, 3) f;
: a text | b text | c text | d text | e text | f text
| "" | a,3 | a,3 | a,3 | 3 | NULL
SELECT MAKE_SET(3, x'ff', 'a') a;
: a binary
| 0xff2c61
SELECT EXPORT_SET(5, 'Y', 'n', '') a, EXPORT_SET(5, 'Y', 'n', '-', 4) b, EXPORT_SET(5, 'Y', 'n', ',', 0) c, EXPORT_SET(5, 'Y', 'n', '', -1) d, EXPORT_SET(5, 'Y', 'n', NULL) e;
: a text | b text | c text | d text | e text
| YnYnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnn | Y-n-Y-n | "" | YnYnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnn | NULL
SELECT PERIOD_ADD(200811, 2) a, PERIOD_ADD(6912, 1) b, PERIOD_ADD(7001, -1) c, PERIOD_ADD(10001, -1) d, PERIOD_ADD(NULL, 1) e;
: a integer | b integer | c integer | d integer | e integer
| 200901 | 207001 | 196912 | 199912 | NULL
SELECT PERIOD_DIFF(200802, 200703) a, PERIOD_DIFF(9912, 1) b;
: a integer | b integer
| 11 | -1
SELECT PERIOD_DIFF(200013, 1) a;
! 1210
-- Applications tune these when they connect.
SET max_join_size = 1000000, optimizer_search_depth = 0, cte_max_recursion_depth = 5000, big_tables = 1, profiling = 0;
= 0
SELECT @@max_join_size, @@optimizer_search_depth, @@big_tables;
: @@max_join_size integer | @@optimizer_search_depth integer | @@big_tables integer
| 1000000 | 0 | 1
SELECT GTID_SUBTRACT('3e11fa47-71ca-11e1-9e33-c80aa9429562:21-57', '3e11fa47-71ca-11e1-9e33-c80aa9429562:20-25:30:40-60') a, GTID_SUBTRACT('3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5:7-9', '3e11fa47-71ca-11e1-9e33-c80aa9429562:3-8') b, GTID_SUBTRACT('3e11fa47-71ca-11e1-9e33-c80aa9429562:1', '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2') c, GTID_SUBTRACT('', '3e11fa47-71ca-11e1-9e33-c80aa9429562:1') d, GTID_SUBTRACT(NULL, '') e;
: a text | b text | c text | d text | e text
| 3e11fa47-71ca-11e1-9e33-c80aa9429562:26-29:31-39 | 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2:9 | "" | "" | NULL
SELECT REPLACE(GTID_SUBTRACT(UPPER('3e11fa47-71ca-11e1-9e33-c80aa9429562:2:1, 0e11fa47-71ca-11e1-9e33-c80aa9429562:4-6'), '0e11fa47-71ca-11e1-9e33-c80aa9429562:5'), '\n', '/') a;
: a text
| 0e11fa47-71ca-11e1-9e33-c80aa9429562:4:6,/3e11fa47-71ca-11e1-9e33-c80aa9429562:1-2
SELECT GTID_SUBSET('3e11fa47-71ca-11e1-9e33-c80aa9429562:23-25', '3e11fa47-71ca-11e1-9e33-c80aa9429562:21-57') a, GTID_SUBSET('3e11fa47-71ca-11e1-9e33-c80aa9429562:20-25', '3e11fa47-71ca-11e1-9e33-c80aa9429562:21-57') b, GTID_SUBSET('', '') c, GTID_SUBSET('0e11fa47-71ca-11e1-9e33-c80aa9429562:1', '3e11fa47-71ca-11e1-9e33-c80aa9429562:1') d, GTID_SUBSET('', NULL) e;
: a integer | b integer | c integer | d integer | e integer
| 1 | 0 | 1 | 0 | NULL
SELECT GTID_SUBTRACT('nothing', '');
! 1772
SELECT GTID_SUBSET('', '3e11fa47-71ca-11e1-9e33-c80aa9429562:0');
! 1772
