-- What 1,000 instances of 100 services send: wrk -s requests.lua URL -- register|heartbeat|full_fetch

local BODY = '{"instance":{"instanceId":"%s","hostName":"10.0.0.%d","app":"%s","ipAddr":"10.0.0.%d","status":"UP",'
  .. '"port":{"$":8080,"@enabled":"true"},"securePort":{"$":443,"@enabled":"false"},"countryId":1,'
  .. '"dataCenterInfo":{"@class":"com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo","name":"MyOwn"},'
  .. '"leaseInfo":{"renewalIntervalInSecs":30,"durationInSecs":90},"metadata":{"management.port":"8080","build":"%d"},'
  .. '"homePageUrl":"http://10.0.0.%d:8080/","statusPageUrl":"http://10.0.0.%d:8080/actuator/info",'
  .. '"healthCheckUrl":"http://10.0.0.%d:8080/actuator/health","vipAddress":"%s","secureVipAddress":"%s",'
  .. '"lastUpdatedTimestamp":"1","lastDirtyTimestamp":"1"}}'

local HEADERS = { ["Accept"] = "application/json", ["Content-Type"] = "application/json" }
local FETCH = { ["Accept"] = "application/json", ["Accept-Encoding"] = "gzip" }

local count = 0
local calls = {}

function calls.register(index, app, id)
  local host = index % 250
  -- Changed each time, so that each registration is news.
  local build = math.floor(count / 1000)
  local body = BODY:format(id, host, app, host, build, host, host, host, app:lower(), app:lower())
  return wrk.format("POST", "/eureka/apps/" .. app, HEADERS, body)
end

function calls.heartbeat(_, app, id)
  local path = "/eureka/apps/" .. app .. "/" .. id .. "?status=UP&lastDirtyTimestamp=1"
  return wrk.format("PUT", path, HEADERS)
end

function calls.full_fetch()
  return wrk.format("GET", "/eureka/apps/", FETCH)
end

local call

function init(arguments)
  call = calls[arguments[1]]
end

function request()
  count = count + 1
  local index = count % 1000
  return call(index, "APP-" .. index % 100, "host-" .. index .. ":app:8080")
end
