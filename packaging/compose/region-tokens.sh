# Creates the agents' join tokens for one region of the profile `regions` in docker-compose.yml, once.
set -e
cd /var/lib/weir

for service in "$@"; do
  test -s "$service" || weir token create --service "$service" > "$service"
done
