SET character_set_server = latin1;
= 0

SELECT @@character_set_server, @@collation_server;
: @@character_set_server text | @@collation_server text
| latin1 | latin1_swedish_ci

CREATE DATABASE western;
= 1

SHOW CREATE DATABASE western;
: Database text | Create Database text
| western | CREATE DATABASE `western` /*!40100 DEFAULT CHARACTER SET latin1 */ /*!80016 DEFAULT ENCRYPTION='N' */

DROP DATABASE western;
= 0

SET collation_server = utf8mb4_bin;
= 0

SELECT @@character_set_server, @@collation_server;
: @@character_set_server text | @@collation_server text
| utf8mb4 | utf8mb4_bin

CREATE DATABASE western CHARSET ascii;
= 1

SHOW CREATE DATABASE western;
: Database text | Create Database text
| western | CREATE DATABASE `western` /*!40100 DEFAULT CHARACTER SET ascii */ /*!80016 DEFAULT ENCRYPTION='N' */

DROP DATABASE western;
= 0

SET character_set_server = other;
! 1115

SET collation_server = other;
! 1273
