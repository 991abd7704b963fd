#pragma once
#include <node_api.h>

napi_value hole_end(napi_env env, napi_callback_info info);
