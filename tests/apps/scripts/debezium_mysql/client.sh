# Runs the script on standard input. Its lines that begin with "-- PostgreSQL:" come first, and use that port of a cluster.
# MySQL itself gets them with the type that a cluster shows for a plain numeric.
set -euo pipefail
script=$(cat)
first=$(sed -n 's/^-- PostgreSQL: //p' <<< "$script")
if [ -n "${POSTGRES_URL:-}" ]; then
    psql --no-psqlrc --quiet --set=ON_ERROR_STOP=1 "$POSTGRES_URL" <<< "$first"
else
    mysql <<< "${first// numeric/ decimal(65, 30)}"
fi
mysql <<< "$script"
